// A socket.io server with one room.
import { createServer } from "node:http";
import { Server } from "socket.io";

const server = createServer().listen(process.env.PORT, "127.0.0.1");
const io = new Server(server, { transports: ["websocket"] });
io.on("connection", (socket) => {
  socket.on("say", (text) => io.emit("said", `v${process.env.SKEIN_VERSION}: ${text}`));
});
process.on("SIGTERM", () => void io.close());
