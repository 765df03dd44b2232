#!/usr/bin/python3
"""Usage: websocket_peer.py serve PORT | echo URL | hold URL

serve runs an echo server. echo checks messages, a ping and the closing handshake. hold waits until its connection is closed.
"""
import asyncio
import os
import sys

import websockets


async def serve(port):
    async def handle(connection):
        async for message in connection:
            await connection.send(message)

    async with websockets.serve(handle, "127.0.0.1", int(port), subprotocols=["echo"]):
        await asyncio.Future()


async def echo(url):
    async with websockets.connect(url, subprotocols=["echo"]) as connection:
        assert connection.subprotocol == "echo", connection.subprotocol
        for message in ["café", "", os.urandom(500_000), "compressible " * 10_000]:
            await connection.send(message)
            assert await connection.recv() == message
        await (await connection.ping())
        await connection.close(4000)
        assert connection.close_code == 4000, connection.close_code


async def hold(url):
    async with websockets.connect(url, subprotocols=["echo"], ping_interval=None) as connection:
        print("open", flush=True)
        await connection.wait_closed()
        print("closed", flush=True)


asyncio.run({"serve": serve, "echo": echo, "hold": hold}[sys.argv[1]](sys.argv[2]))
