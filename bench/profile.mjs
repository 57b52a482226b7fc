// Profiles each thread while the file $BENCH_PROFILE.on exists, and writes $BENCH_PROFILE.<who>.cpuprofile. Each
// thread also adds its id and name to $BENCH_THREADS, because Node does not tell Linux the names of its threads.
// Loaded by --import, because NODE_OPTIONS does not accept --cpu-prof. Slots get no variable that begins with SKEIN.
import { appendFileSync, existsSync, readlinkSync, writeFileSync } from "node:fs";
import { Session } from "node:inspector";
import { basename } from "node:path";
import { isMainThread } from "node:worker_threads";

const { BENCH_PROFILE: base, BENCH_THREADS: threads } = process.env;
const role = ["master", "worker"].find((word) => process.argv.includes(word));
const name = role ?? /^[a-z]*(?:-thread)?/.exec(basename(process.argv[1] ?? ""))[0];

if (threads || base) {
  const id = basename(readlinkSync("/proc/thread-self"));
  if (threads && !isMainThread) appendFileSync(threads, `${id} ${name}\n`);
  // A slot's watchdog only waits.
  if (base && name !== "" && name !== "slot-thread") watch(`${base}.${name}.${id}.cpuprofile`);
}

function watch(file) {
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
        writeFileSync(file, JSON.stringify(result.profile));
        ended.disconnect();
      });
    }
  }, 200).unref();
}
