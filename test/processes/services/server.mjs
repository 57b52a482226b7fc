// A web server for the tests of services. $KIND makes it a bad version, and $LEDGER notes each POST.
import { appendFileSync } from "node:fs";
import { createServer } from "node:http";

const { CALL_MS, KIND = "good", LEDGER, PORT, SKEIN_VERSION } = process.env;

const server = createServer((request, response) => {
  if (KIND === "crashing") throw new Error("this version cannot answer");
  if (request.method === "POST") appendFileSync(LEDGER, `${request.url.slice(1)} ${process.pid}\n`);
  // Each call takes a moment, so that a fault always meets some that are under way. A shorter one would
  // only make the callers use more CPU time.
  setTimeout(() => response.end(`${SKEIN_VERSION} ${process.pid}`), Number(CALL_MS));
});

if (KIND === "never-ready") setInterval(() => {}, 1_000);
else server.listen(Number(PORT));
