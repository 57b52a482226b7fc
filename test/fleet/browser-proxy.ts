/** A proxy on port 443 that ends TLS, and opens a connection of its own to one master. */
import { readFileSync } from "node:fs";
import { pipeline } from "node:stream";
import { connect, createServer } from "node:tls";

const [master = "", ...files] = process.argv.slice(2);
const [ca, cert, key] = files.map((file) => readFileSync(file));
const { hostname, port } = new URL(master);

createServer({ cert, key }, (near) => {
  const far = connect({ host: hostname, port: Number(port), servername: hostname, ca });
  pipeline(near, far, near, () => near.destroy());
}).listen(443, () => console.log("ready"));
