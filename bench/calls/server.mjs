// The web server of the benchmark. With the argument "cluster", two processes share its port.

import cluster from "node:cluster";
import { createServer } from "node:http";

const answer = "x".repeat(100);
const port = Number(process.env.PORT);

if (process.argv[2] === "cluster" && cluster.isPrimary) {
  cluster.fork();
  cluster.fork();
} else {
  createServer((request, response) => {
    if (request.url === "/who") response.end(JSON.stringify({ pid: process.pid, port }));
    else if (request.url === "/slow") setTimeout(() => response.end(answer), 50);
    else response.end(answer);
  }).listen(port, "127.0.0.1");
}
