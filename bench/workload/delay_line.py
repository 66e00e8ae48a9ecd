"""A TCP proxy on loopback that delays all bytes, as a long distance does."""

import asyncio
import threading
from contextlib import suppress

LOOP = asyncio.new_event_loop()
threading.Thread(target=LOOP.run_forever, daemon=True).start()


class DelayLine:
    def __init__(self, seconds: float) -> None:
        self.seconds = seconds
        self.target_port = 0
        self.server = asyncio.run_coroutine_threadsafe(asyncio.start_server(self.serve, "127.0.0.1"), LOOP).result()
        self.address = f"127.0.0.1:{self.server.sockets[0].getsockname()[1]}"

    def close(self) -> None:
        LOOP.call_soon_threadsafe(self.server.close)

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", self.target_port)
        except OSError:
            writer.close()
            return
        await asyncio.gather(self.forward(reader, far_writer), self.forward(far_reader, writer))

    async def forward(self, source: asyncio.StreamReader, target: asyncio.StreamWriter) -> None:
        def write(data: bytes) -> None:
            if not target.is_closing():
                target.write(data)
        with suppress(OSError):
            while data := await source.read(1 << 20):
                LOOP.call_later(self.seconds, write, data)
        LOOP.call_later(self.seconds, target.close)
