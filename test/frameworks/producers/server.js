// A web server that is bundled into one file.
import { createServer } from "node:http";
import { createProducer } from "skein/producer";

const jobs = createProducer({ callTimeout: "20s" });

const server = createServer((request, response) => {
  jobs
    .enqueue("square", Number(request.url.slice(1)))
    .then(({ id }) => jobs.job("square", id).result())
    .then(
      (result) => response.end(String(result)),
      (error) => response.end(`${error.message} ${error.hint}`),
    );
});
server.listen(0, "127.0.0.1", () => console.log(`http://127.0.0.1:${server.address().port}/`));
