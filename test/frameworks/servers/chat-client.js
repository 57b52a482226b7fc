// Two people in the chat. One speaks whenever both are connected, and the other prints what arrives.
import { io } from "socket.io-client";

const [ana, ben] = [0, 1].map(() =>
  io(process.argv[2], { transports: ["websocket"], forceNew: true, reconnectionDelay: 100 }),
);
for (const one of [ana, ben]) {
  one.on("connect", () => ana.connected && ben.connected && ana.emit("say", "hello"));
}
ben.on("said", (text) => console.log(text));
