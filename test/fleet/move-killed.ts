/** Moves a journal, and is killed right after the named step. */
import { silentLog } from "../../src/lib/log.ts";
import { moveJournal } from "../../src/master/storage/moving/move-journal.ts";

const [dataDir = "", url = "", last] = process.argv.slice(2);
await moveJournal({
  dataDir,
  url,
  log: silentLog,
  onStep(step) {
    if (step === last) process.kill(process.pid, "SIGKILL");
  },
});
