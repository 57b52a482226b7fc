// A socket.io server with one room.
import { Server } from "socket.io";

const io = new Server(Number(process.env.PORT), { transports: ["websocket"] });
io.on("connection", (socket) => {
  socket.on("say", (text) => io.emit("said", `v${process.env.SKEIN_VERSION}: ${text}`));
});
process.on("SIGTERM", () => void io.close());
