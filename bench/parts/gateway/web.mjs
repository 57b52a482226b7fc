// The service behind each proxy. It responds with as many bytes as its path says.
import { createServer } from "node:http";

const bytes = Buffer.alloc(1_048_576, "x");

createServer(({ url }, response) => response.end(bytes.subarray(0, Number(url.slice(1))))).listen(
  Number(process.env.PORT),
  "127.0.0.1",
);
