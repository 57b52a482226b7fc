# An ASGI app that answers with the method, the path and the body of each request.
async def api(scope, receive, send):
    if scope["type"] != "http":
        return
    body = (await receive()).get("body", b"")
    headers = [(b"content-type", b"text/plain")]
    await send({"type": "http.response.start", "status": 200, "headers": headers})
    line = f"{scope['method']} {scope['path']} ".encode()
    await send({"type": "http.response.body", "body": line + body})
