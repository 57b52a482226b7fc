/** Opens a WebSocket through a gateway, sends the lines of stdin, and prints what comes back. */
import { once } from "node:events";
import { createInterface } from "node:readline";
import { WebSocket } from "ws";

const [gateway = ""] = process.argv.slice(2);
const socket = new WebSocket(`ws://${gateway}/inside`);
await once(socket, "open");
socket.on("message", (data: Buffer) => console.log(`echo ${data.toString()}`));
socket.on("close", () => process.exit(1));
createInterface({ input: process.stdin }).on("line", (line) => socket.send(line));
console.log("open");
