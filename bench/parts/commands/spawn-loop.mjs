// Runs /bin/echo COUNT times, JOBS at a time, and prints the outputs in order. No runner in Node can do less.
import { spawn } from "node:child_process";
import { once } from "node:events";

const [count, jobs] = process.argv.slice(2).map(Number);
const outputs = Array.from({ length: count }, () => "");
let next = 0;

async function work() {
  for (let i = next++; i < count; i = next++) {
    const child = spawn("/bin/echo", [String(i + 1)], { stdio: ["ignore", "pipe", "pipe"] });
    child.stdout.on("data", (chunk) => (outputs[i] += chunk));
    await once(child, "close");
  }
}

await Promise.all(Array.from({ length: jobs }, work));
process.stdout.write(outputs.join(""));
