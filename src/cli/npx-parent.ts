// `npx skein up &`, and later `kill $!`: that ends npm, which does not hand the signal on to what it started. Whoever did it
// meant the cluster, so it ends when npm is gone.
//
// Not so when the terminal was closed: that ends npm too, also under `nohup`, and a cluster without a terminal lives on
// (hang-up.ts). Nor for scripts of package.json: `skein up &` in one of them is meant to outlive it.

import { isUnderNohup } from "./hang-up.ts";
import type { Io } from "./io.ts";

const lookMs = 500;

/** Calls `onGone` once. Returns a function that stops looking. */
export function watchNpx(env: Io["env"], onGone: () => void): () => void {
  const isOwn = /^['"]?skein['"]?$/.test(env["npm_lifecycle_script"] ?? "");
  if (env["npm_lifecycle_event"] !== "npx" || !isOwn || isUnderNohup({ env })) return () => {};
  const parent = process.ppid;
  let wasClosed = false;
  const onHangUp = () => (wasClosed = true);
  process.on("SIGHUP", onHangUp);
  let gone = 0;
  const timer = setInterval(() => {
    // Looked at twice: the signal of a closed terminal may come after npm has ended by it.
    if (process.ppid === parent || ++gone < 2) return;
    stop();
    if (!wasClosed) onGone();
  }, lookMs).unref();
  const stop = () => {
    clearInterval(timer);
    process.off("SIGHUP", onHangUp);
  };
  return stop;
}
