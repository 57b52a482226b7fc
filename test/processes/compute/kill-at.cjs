// Preloaded into a worker. It kills that worker just before the call that the file $KILL_AT names, and only once.

const { existsSync, promises, readFileSync, rmSync } = require("node:fs");
const { syncBuiltinESMExports } = require("node:module");

const order = process.env.KILL_AT;

for (const name of process.argv[2] === "worker" ? ["mkdir", "rm", "readdir", "rename"] : []) {
  const real = promises[name];
  promises[name] = (path, ...rest) => {
    const pattern = existsSync(order) && RegExp(readFileSync(order, "utf8"));
    if (pattern && pattern.test(`${name} ${path}`) && (name !== "rm" || existsSync(path))) {
      rmSync(order);
      process.kill(process.pid, "SIGKILL");
    }
    return real(path, ...rest);
  };
}
syncBuiltinESMExports();
