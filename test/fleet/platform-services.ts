/**
 * Plays the Services of a platform: it passes each connection on to the next endpoint of its port. The argument is
 * a JSON file with the endpoints by port, which is read for each connection.
 */
import { readFileSync } from "node:fs";
import { connect, createServer, type NetConnectOpts } from "node:net";
import { splice } from "../../src/lib/port/splice.ts";

const read = () =>
  JSON.parse(readFileSync(process.argv[2] ?? "", "utf8")) as Record<string, NetConnectOpts[]>;

for (const port of Object.keys(read())) {
  let turn = 0;
  createServer({ noDelay: true }, (socket) => {
    const endpoints = read()[port] ?? [];
    const endpoint = endpoints[turn++ % endpoints.length];
    if (endpoint) splice(socket, connect({ ...endpoint, noDelay: true }));
    else socket.destroy();
  }).listen(Number(port), () => console.log(`serves ${port}`));
}
