/** The CPU time of all threads of this process. Unlike wall time, it does not depend on the machine's load. */
export function workedMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}
