// Uploads the stdin of `skein run` in pieces before the command starts. Every attempt can then read it from
// the beginning, and memory use does not grow with its size.
//
// Like ssh, `skein run` reads stdin by default, and waits for its end. Unlike ssh, it leaves stdin to an enclosing loop
// as well, or says that it could not. A silent socket is refused: its parent is a program, which may never close it,
// and may show no message before this process has exited. --stdin and -n override all of this.

import { createHash } from "node:crypto";
import type { Client } from "../../client/index.ts";
import { delay } from "../../lib/abort.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import type { StdinPiece } from "../../protocol/model.ts";
import type { Cli } from "../invocation/cli.ts";
import type { StdinSource } from "../process/stdin-source.ts";
import { usageError } from "../text/errors.ts";

export interface StdinOptions {
  /** True always waits for stdin and consumes it, and false never reads it. */
  readonly stdin?: boolean | undefined;
  readonly signal: AbortSignal;
}

/** How long to wait for the first byte from a socket. */
const socketMs = 10_000;
/** After this long, a message explains the wait. */
const noticeMs = 3_000;

const unknownPipe: StdinSource = { kind: "data", isSocket: false, shared: false };

const sentText =
  "stdin is not sent, because an earlier `skein run` has sent it. Use --stdin to send what is left, or -n to hide this message.";
const takenText =
  "The command gets all of stdin, so an enclosing loop may lose lines. In a loop that reads stdin, add -n. Otherwise, add --stdin.";

/** Returns undefined if the command gets no stdin. */
export async function sendStdin(
  cli: Cli,
  client: Client,
  { stdin: wanted, signal }: StdinOptions,
): Promise<readonly StdinPiece[] | undefined> {
  const { stdin } = cli.io;
  if (wanted === false || stdin.isTTY) return undefined;
  const found = (await stdin.source?.()) ?? unknownPipe;
  const source = wanted && found.kind !== "none" ? unknownPipe : found;
  if (source.kind === "sent") cli.say(sentText);
  if (source.kind !== "data") return undefined;
  const chunks = (source.borrow?.(() => cli.say(takenText)) ?? stdin)[Symbol.asyncIterator]();
  const first = chunks.next();
  if (source.shared && !source.borrow) sayIfData(cli, first, takenText);
  const closed = new AbortController();
  const all = again(first, chunks, () => closed.abort());
  const storing = async () => {
    if (source.isSocket && (await isSilent(first, socketMs, signal))) throw silentSocket();
    return store(client, all, signal);
  };
  const pieces = await told(cli, signal, storing(), closed);
  return pieces.length > 0 ? pieces : undefined;
}

/** Says the text as soon as stdin turns out to have data. A read that fails is reported elsewhere. */
function sayIfData(cli: Cli, first: Promise<IteratorResult<unknown>>, text: string): void {
  first.then(
    ({ done }) => void (done || cli.say(text)),
    () => {},
  );
}

async function isSilent(
  first: Promise<unknown>,
  ms: number,
  signal: AbortSignal,
): Promise<boolean> {
  const stop = new AbortController();
  const silence = delay(ms, AbortSignal.any([signal, stop.signal])).then(() => true);
  try {
    return await Promise.race([first.then(() => false), silence]);
  } finally {
    silence.catch(() => {});
    stop.abort();
  }
}

/** Awaits `storing`, and explains a long wait, unless `stop` is aborted first. */
async function told<T>(
  cli: Cli,
  signal: AbortSignal,
  storing: Promise<T>,
  stop: AbortController,
): Promise<T> {
  delay(noticeMs, AbortSignal.any([signal, stop.signal])).then(
    () =>
      cli.say(
        "Waiting for stdin: the command starts when it is closed. Use -n to start without it.",
      ),
    () => {},
  );
  const aborted = new Promise<never>((_, reject) => {
    const leave = () => reject(signal.reason as Error);
    if (signal.aborted) leave();
    signal.addEventListener("abort", leave, { once: true });
  });
  try {
    return await Promise.race([storing, aborted]);
  } finally {
    storing.catch(() => {});
    aborted.catch(() => {});
    stop.abort();
  }
}

async function* again(
  first: Promise<IteratorResult<Uint8Array | string>>,
  rest: AsyncIterator<Uint8Array | string>,
  onEnd: () => void,
): AsyncGenerator<Uint8Array> {
  for (let next = await first; !next.done; next = await rest.next()) {
    yield typeof next.value === "string" ? Buffer.from(next.value) : next.value;
  }
  onEnd();
}

async function store(
  client: Client,
  chunks: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<StdinPiece[]> {
  const pieces: StdinPiece[] = [];
  let held: Uint8Array[] = [];
  let size = 0;
  const flush = async () => {
    const bytes = Buffer.concat(held);
    held = [];
    size = 0;
    if (bytes.length === 0) return;
    if (pieces.length === limits.stdinPiecesMax) throw tooLarge();
    const hash = createHash("sha256").update(bytes).digest("hex");
    pieces.push({ hash, size: bytes.length });
    await client.putPayload(hash, bytes, { signal });
  };
  for await (const chunk of chunks) {
    for (let rest = chunk; rest.length > 0;) {
      const taken = rest.subarray(0, limits.stdinPieceBytes - size);
      held.push(taken);
      size += taken.length;
      rest = rest.subarray(taken.length);
      if (size === limits.stdinPieceBytes) await flush();
    }
  }
  await flush();
  return pieces;
}

function silentSocket(): SkeinError {
  return usageError(
    `stdin is open, but nothing has arrived on it for ${socketMs / 1_000} s. The command was not started.`,
    "Add -n if the command needs no input, or --stdin to wait for it.",
  );
}

function tooLarge(): SkeinError {
  const gib = (limits.stdinPiecesMax * limits.stdinPieceBytes) / 2 ** 30;
  return new SkeinError("too_large", `stdin is larger than ${gib} GiB.`, {
    hint: "Put it where workers can read it, and pass the file's path.",
  });
}
