"""Serves the files in the current folder, and replaces them atomically."""

import os
from pathlib import Path

from aiohttp import web

routes = web.RouteTableDef()


def write(key: str, content: bytes) -> None:
    Path(f"{key}.new").write_bytes(content)
    os.replace(f"{key}.new", f"{key}.json")


@routes.get("/documents/{key}")
async def get(request: web.Request) -> web.StreamResponse:
    return web.FileResponse(f"{request.match_info['key']}.json")


@routes.put("/documents/{key}")
async def put(request: web.Request) -> web.StreamResponse:
    write(request.match_info["key"], await request.read())
    return web.json_response({})


@routes.get("/health")
async def health(request: web.Request) -> web.StreamResponse:
    return web.json_response({})


app = web.Application()
app.add_routes(routes)
web.run_app(app, port=8000, print=None)
