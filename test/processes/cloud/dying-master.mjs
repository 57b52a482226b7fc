// A master with clocks that are ahead. It kills itself after the first change of a file, or statement, that matches.

import fs from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import pg from "pg";

const [options, skippedMs, lastStep] = process.argv.slice(2);
const wall = Date.now;
Date.now = () => wall() + Number(skippedMs);

function watch(owner, name) {
  const original = owner[name];
  owner[name] = async function (...args) {
    const result = await original.apply(this, args);
    const step = `${name} ${args[0].text ?? args[0]}`;
    if (new RegExp(lastStep).test(step)) process.kill(process.pid, "SIGKILL");
    return result;
  };
}

watch(fs, "rm");
watch(fs, "rename");
watch(pg.Client.prototype, "query");
syncBuiltinESMExports();

const dist = new URL("../../../dist/", import.meta.url).href;
const { createLog } = await import(`${dist}lib/log.js`);
const { startMaster } = await import(`${dist}master/master.js`);
const { url } = await startMaster({ ...JSON.parse(options), log: createLog({ format: "text" }) });
process.stdout.write(url);
