// Stops a daemon when the npx that started it exits. After `npx skein up &`, `kill $!` stops npm, which does
// not forward the signal, although the user meant to stop the cluster.
//
// There are two exceptions. Closing the terminal also stops npm, even under `nohup`, and io.ts decides
// that case. And `skein up &` in a package.json script is meant to outlive the script.

import { isUnderNohup } from "../process/io.ts";
import type { Io } from "../process/io.ts";

const pollMs = 500;

/** Calls `onGone` at most once. Returns a function that stops watching. */
export function watchNpx(env: Io["env"], onGone: () => void): () => void {
  const isOwn = /^['"]?skein['"]?$/.test(env["npm_lifecycle_script"] ?? "");
  if (env["npm_lifecycle_event"] !== "npx" || !isOwn || isUnderNohup(env)) return () => {};
  const parent = process.ppid;
  let wasClosed = false;
  const onHangUp = () => (wasClosed = true);
  process.on("SIGHUP", onHangUp);
  let gone = 0;
  const timer = setInterval(() => {
    // Check twice, because SIGHUP may reach this process after it has stopped npm.
    if (process.ppid === parent || ++gone < 2) return;
    stop();
    if (!wasClosed) onGone();
  }, pollMs).unref();
  const stop = () => {
    clearInterval(timer);
    process.off("SIGHUP", onHangUp);
  };
  return stop;
}
