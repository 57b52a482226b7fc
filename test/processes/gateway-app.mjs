// The web server behind the gateway in gateway-clients.test.ts.

import { createHash } from "node:crypto";
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { WebSocketServer } from "ws";

const page = `<p id="events"></p><p id="socket"></p><script>
  const show = (id, text) => (document.getElementById(id).textContent += text);
  const events = new EventSource("/events");
  events.onmessage = ({ data }) => (show("events", data), data === "3" && events.close());
  const socket = new WebSocket("ws://" + location.host);
  socket.onopen = () => socket.send("hello");
  socket.onmessage = ({ data }) => show("socket", data);
</script>`;

let count = 0;

const paths = {
  "/count": (_request, response) => response.end(String(count)),
  "/pid": (_request, response) => response.end(String(process.pid)),
  "/page": (_request, response) =>
    response
      .writeHead(200, { "content-type": "text/html", "set-cookie": ["a=1", "b=2"] })
      .end(page),
  "/hash": (request, response) =>
    request.pipe(createHash("sha1").setEncoding("hex")).pipe(response),
  "/events": async (_request, response) => {
    response.writeHead(200, { "content-type": "text/event-stream" });
    for (const n of [1, 2, 3]) response.write(`data: ${await sleep(20, n)}\n\n`);
    response.end();
  },
};

const server = createServer((request, response) => {
  count++;
  if (Object.hasOwn(paths, request.url)) paths[request.url](request, response);
  else response.end(request.url);
});
new WebSocketServer({ server }).on("connection", (socket, { headers }) =>
  socket.on("message", (text) =>
    socket.send(`${headers.cookie ?? "nobody"} said ${Buffer.concat([text]).toString()}`),
  ),
);
server.listen(process.env.PORT, "127.0.0.1");
