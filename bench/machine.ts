/** Names the machine on which a benchmark ran. */
import { arch, cpus, release } from "node:os";

export function describeMachine(): string {
  const [cpu] = cpus();
  return `${cpus().length} × ${cpu?.model ?? "?"}, ${arch()}, Linux ${release()}, Node ${process.version}`;
}
