import type { MachineProbe } from "./machine.ts";

/** A real probe can see a slow disk or a port in use while other tests run. */
export const healthyMachine: MachineProbe = {
  inspectDir: async (dir) => {
    const size = { freeBytes: 50 * 2 ** 30, totalBytes: 100 * 2 ** 30 };
    const fileSystem = { kind: "disk" } as const;
    return { dir, there: dir, exists: true, writable: true, fileSystem, ...size };
  },
  measureFsyncMs: async () => 0.4,
  tokenFile: async () => ({ path: "~/token", mode: 0o100600, inEnvironment: true }),
  openFilesLimit: () => 65_536,
  capacity: () => {
    const cgroup = { cgroupCpus: undefined, cgroupMemoryBytes: undefined };
    return { cpus: 8, memoryBytes: 16 * 2 ** 30, ...cgroup };
  },
  firstProgram: () => "systemd",
  lookups: async () => [{ name: "localhost", addresses: ["127.0.0.1"] }],
  probePort: async (_host, port) => (port === 7420 ? "connection refused" : undefined),
  loopbackFailure: async () => undefined,
};
