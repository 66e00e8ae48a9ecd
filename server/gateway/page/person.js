// What the page says of a person: a name, one short line, a picture. Keys are often numbers, and
// metas are whatever an application has, so this looks for the usual members.

const nameFields = ["name", "display_name", "displayName", "full_name", "fullName"];
const firstNameFields = ["first_name", "firstName", "firstname", "given_name", "givenName"];
const lastNameFields = ["last_name", "lastName", "lastname", "family_name", "familyName", "surname"];
const handleFields = ["username", "user_name", "userName", "preferred_username", "nickname", "nick", "login", "handle", "user"];
const emailFields = ["email", "email_address", "emailAddress"];
const pictureFields = ["avatar", "avatar_url", "avatarUrl", "picture", "photo", "image"];
const sinceFields = ["online_at", "onlineAt", "joined_at", "joinedAt", "since"];
const statusFields = ["status", "state", "presence", "availability"];
const innerFields = ["user", "profile", "member", "account", "user_metadata", "userMetadata", "user_info", "userInfo", "info"];
const colours = {
  online: "good", here: "good", available: "good", active: "good",
  away: "warn", idle: "warn", brb: "warn", busy: "bad", dnd: "bad", "do not disturb": "bad",
};

const isObject = (x) => x !== null && typeof x === "object" && !Array.isArray(x);

// Returns the first member of these names that `good` accepts, also up to two levels deeper, as in
// `user.user_metadata`. Of everybody in a room, the name is found before anything is seen.
function find(meta, fields, good, depth = 2) {
  for (const field of fields) if (Object.hasOwn(meta, field) && good(meta[field])) return meta[field];
  if (depth === 0) return undefined;
  for (const inner of innerFields) {
    const found = isObject(meta[inner]) ? find(meta[inner], fields, good, depth - 1) : undefined;
    if (found !== undefined) return found;
  }
  return undefined;
}

const isText = (x) => typeof x === "string" && x.trim() !== "";
const isIdentifier = (x) => /^[\da-f-]{16,}$/i.test(x);
// Some identity providers put a UUID where the user name belongs.
const isName = (x) => isText(x) && !isIdentifier(x);

// A number counts seconds, milliseconds or microseconds; Phoenix writes seconds as text.
function timeOf(x) {
  const number = typeof x === "number" ? x : /^\d{9,17}$/.test(x) ? Number(x) : NaN;
  if (Number.isNaN(number)) return typeof x === "string" && /^\d{4}-\d\d-\d\dT/.test(x) ? Date.parse(x) : NaN;
  return number > 1e14 ? number / 1000 : number > 1e11 ? number : number * 1000;
}

function since(meta) {
  const time = timeOf(find(meta, sinceFields, (x) => !Number.isNaN(timeOf(x))));
  if (!(time > 0 && time <= Date.now() + 60_000)) return "";
  const day = 86_400_000, date = new Date(time);
  return Date.now() - time < day
    ? `since ${date.toLocaleTimeString([], { hour: "2-digit", minute: "2-digit" })}`
    : `since ${date.toLocaleDateString([], { day: "numeric", month: "short" })}`;
}

// Identifiers, addresses and times are for machines.
const readable = (x) => isText(x) && x.length <= 40 && !/^(\w+:\/\/|data:)/.test(x) && !isIdentifier(x) && Number.isNaN(timeOf(x));

const used = new Set([...nameFields, ...firstNameFields, ...lastNameFields, ...handleFields, ...pictureFields, ...sinceFields,
  ...statusFields, "phx_ref", "phx_ref_prev"]);

function facts(meta, status, name) {
  const all = status ? [status] : [];
  for (const [field, value] of Object.entries(meta)) {
    if (used.has(field) || value === name || /(^|_)id$|Id$/.test(field)) continue;
    if (value === true) all.push(field.replace(/^is_|^is(?=[A-Z])/, "").replaceAll("_", " ").toLowerCase());
    else if (readable(value)) all.push(value);
  }
  return all.slice(0, 3);
}

// Each part keeps its own direction of writing.
export const isolated = (x) => `\u2068${x}\u2069`;

function initials(name) {
  const words = name.replace(/(?<=\S)@\S+\.\w+$/, "").split(/[\s_.@:-]+/).map((x) => x.match(/[\p{L}\p{N}]/u)?.[0]).filter(Boolean);
  const gap = /\p{Script=Arabic}/u.test(name) ? "\u200c" : ""; // two letters would join into a word
  return (words.length > 1 ? words[0] + gap + words.at(-1) : words[0] ?? "·").toLocaleUpperCase();
}

function hue(key) {
  let sum = 7;
  for (const c of key) sum = (sum * 31 + c.codePointAt(0)) % 65_521;
  return (sum * 137) % 360; // neighbours differ
}

export function nameOf(key, metas) {
  const meta = metas.at(-1) ?? {}, field = (fields) => find(meta, fields, isName)?.trim();
  const fromParts = () => [field(firstNameFields), field(lastNameFields)].filter(Boolean).join(" ");
  return field(nameFields) || fromParts() || field(handleFields) || field(emailFields) || key;
}

export function describe(key, metas) {
  const meta = metas.at(-1) ?? {}, name = nameOf(key, metas);
  const status = find(meta, statusFields, readable) ?? "";
  const line = facts(meta, status, name);
  if (metas.length > 1) line.push(`${metas.length} connections`);
  const time = since(meta);
  if (time && line.length < 3) line.push(time);
  if (line.length === 0 && name !== key && !isIdentifier(key)) line.push(key);
  return {
    name, line: line.map(isolated).join(" · "), colour: colours[status.toLowerCase()] ?? "",
    initials: initials(name), hue: hue(key),
    picture: find(meta, pictureFields, (x) => isText(x) && x.startsWith("data:image/")),
  };
}

// All that the metas hold, as text. What is too long to read is cut.
export const details = (key, metas) => [`key: ${key}`, ...metas.map((x) => JSON.stringify(x, (_, value) =>
  typeof value === "string" && value.length > 200 ? `${value.slice(0, 80)}… (${value.length.toLocaleString()} characters)` : value, 2))].join("\n");
