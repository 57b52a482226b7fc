// Loaded into a master by --import. Appends one byte to $BENCH_HANDSHAKES for each TLS handshake that it completes.
import { appendFileSync } from "node:fs";
import { Server } from "node:tls";

const emit = Reflect.get(Server.prototype, "emit");
Server.prototype.emit = function (event, ...values) {
  if (event === "secureConnection") appendFileSync(process.env.BENCH_HANDSHAKES, ".");
  return emit.call(this, event, ...values);
};
