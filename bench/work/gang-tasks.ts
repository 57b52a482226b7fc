/** The members of the gang rows. */
import { once } from "node:events";
import { appendFileSync, existsSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { defineTask, type Gang } from "skein";

const messageBytes = 1_048_576;

/** All processes of a machine share this clock. */
export function machineMs(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000;
}

export const saysStart = defineTask({ name: "says-start", run: machineMs });

/** Notes its worker in `file`, and runs until it is cancelled. Once `file`.killed exists, it returns at once. */
export const awaitsKill = defineTask({
  name: "awaits-kill",
  async run(file: string, { worker, signal }) {
    if (existsSync(`${file}.killed`)) return machineMs();
    appendFileSync(file, `${worker}\n`);
    if (!signal.aborted) await once(signal, "abort");
    throw signal.reason;
  },
});

/** Rank 0 sends messages of 1 MiB to rank 1. Both return the MiB a second. */
export const streams = defineTask({
  name: "streams",
  async run({ count, isBare }: { count: number; isBare: boolean }, { gang }) {
    const socket = isBare ? await barePair(gang) : undefined;
    const message = new Uint8Array(messageBytes).fill(1);
    const send = socket
      ? () => new Promise((resolve) => socket.write(message, resolve))
      : () => gang.send(1, message);
    await gang.barrier();
    const began = performance.now();
    if (gang.rank === 0) for (let n = 0; n < count; n++) await send();
    else if (socket) await readMessages(socket, count);
    else for (let n = 0; n < count; n++) await gang.receive(0);
    await gang.barrier();
    socket?.destroy();
    return (count * 1_000) / (performance.now() - began);
  },
});

async function barePair(gang: Gang): Promise<Socket> {
  if (gang.rank === 0) {
    const [port = 0] = new Uint16Array((await gang.receive(1)).buffer);
    const socket = connect({ port, host: "127.0.0.1", noDelay: true });
    await once(socket, "connect");
    return socket;
  }
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const accepted = new Promise<Socket>((resolve) => server.once("connection", resolve));
  // A server on a TCP port has such an address.
  await gang.send(0, Uint16Array.of((server.address() as AddressInfo).port));
  return accepted.finally(() => server.close());
}

/** Puts each message together, as any program must that wants to use it. */
function readMessages(socket: Socket, count: number): Promise<void> {
  let message = Buffer.allocUnsafeSlow(messageBytes);
  let filled = 0;
  let left = count;
  return new Promise((resolve, reject) => {
    socket.on("error", reject).on("data", (chunk: Buffer) => {
      for (let offset = 0; offset < chunk.length;) {
        const copied = chunk.copy(message, filled, offset);
        offset += copied;
        filled += copied;
        if (filled < messageBytes) return;
        message = Buffer.allocUnsafeSlow(messageBytes);
        filled = 0;
        if (--left === 0) resolve();
      }
    });
  });
}
