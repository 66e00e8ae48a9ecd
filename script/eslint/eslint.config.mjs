// ESLint's recommended rules. script/bootstrap copies this directory to build/eslint, and
// installs the packages there.
import js from "@eslint/js"
import globals from "globals"

export default [
  js.configs.recommended,
  { rules: { "no-unused-vars": ["error", { argsIgnorePattern: "^_", varsIgnorePattern: "^_" }] } },
  { files: ["**/*.js"], languageOptions: { globals: globals.browser } },
  // Tests run under Node.js, and pass functions to a browser.
  { files: ["**/*.mjs"], languageOptions: { globals: { ...globals.node, ...globals.browser } } },
]
