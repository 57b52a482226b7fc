// Profiles each thread of a master while the file $SKEIN_PROFILE.on exists, and writes
// $SKEIN_PROFILE.<thread>.cpuprofile. Loaded by --import, because NODE_OPTIONS does not accept --cpu-prof.
import { existsSync, writeFileSync } from "node:fs";
import { Session } from "node:inspector";
import { isMainThread, threadId } from "node:worker_threads";

const base = process.env.SKEIN_PROFILE;
// Threads have no arguments of their own.
if (base && (!isMainThread || process.argv.includes("master"))) {
  let session;
  setInterval(() => {
    const wanted = existsSync(`${base}.on`);
    if (wanted && !session) {
      session = new Session();
      session.connect();
      session.post("Profiler.enable");
      session.post("Profiler.setSamplingInterval", { interval: 500 });
      session.post("Profiler.start");
    } else if (!wanted && session) {
      const ended = session;
      session = undefined;
      ended.post("Profiler.stop", (_error, result) => {
        writeFileSync(`${base}.${threadId}.cpuprofile`, JSON.stringify(result.profile));
        ended.disconnect();
      });
    }
  }, 200).unref();
}
