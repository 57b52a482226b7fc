/** Opens connections to a test's master and sends no request on them. Every tenth begins a TLS handshake. */
import { once } from "node:events";
import { connect } from "node:net";

const [host, count] = process.argv.slice(2);
if (host === undefined) throw new Error("usage: silent-crowd.ts HOST COUNT");
const closed: Promise<unknown>[] = [];
for (let i = 0; i < Number(count); i++) {
  const socket = connect({ host, port: 7420 });
  await once(socket, "connect");
  if (i % 10 === 0) socket.write(Buffer.of(0x16, 3, 1));
  socket.on("error", () => {}).resume();
  closed.push(new Promise((resolve) => socket.once("close", resolve)));
}
process.stdout.write(`${closed.length} are open\n`);
await Promise.all(closed);
process.stdout.write("all were closed\n");
