/** Names the machine and the version that a benchmark ran on. */
import { readFileSync } from "node:fs";
import { arch, cpus, release } from "node:os";

export function describeMachine(): string {
  const [cpu] = cpus();
  return `${cpus().length} × ${cpu?.model ?? "?"}, ${arch()}, Linux ${release()}, Node ${process.version}`;
}

export function skeinVersion(): string {
  const manifest = readFileSync(new URL("../../package.json", import.meta.url), "utf8");
  return (JSON.parse(manifest) as { version: string }).version; // npm requires this field
}
