// Preloaded into a master. It appends one byte to a file for each connection that the master accepts.
import { subscribe } from "node:diagnostics_channel";
import { appendFileSync } from "node:fs";

subscribe("net.server.socket", () => appendFileSync(process.env.CONNECTIONS_FILE, "."));
