/** The floor's agent, which holds the connection to the master. Its first message says that it is connected. */
import { parentPort, workerData } from "node:worker_threads";
import { WebSocket } from "ws";
import { parseFrame, workerPath, type Job, type Outcome } from "./wire.ts";

const master = new WebSocket(`${String(workerData)}${workerPath}`);
master.once("open", () => parentPort?.postMessage([]));
master.on("message", (frame) => parentPort?.postMessage(parseFrame<Job[]>(frame)));
parentPort?.on("message", (outcome: Outcome) => master.send(JSON.stringify(outcome)));
