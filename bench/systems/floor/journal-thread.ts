/** The floor's journal. It stores each message as a row, with the driver and the durability of Skein's. */
import { parentPort, workerData } from "node:worker_threads";
import { DatabaseSync } from "node:sqlite";

const db = new DatabaseSync(String(workerData));
db.exec("PRAGMA journal_mode = WAL");
db.exec("PRAGMA synchronous = FULL");
db.exec("CREATE TABLE batches (body TEXT NOT NULL)");
const append = db.prepare("INSERT INTO batches VALUES (?)");

parentPort?.on("message", (body: string) => {
  append.run(body);
  parentPort?.postMessage(null);
});
// The statement does not keep its connection from being collected.
parentPort?.once("close", () => db.close());
