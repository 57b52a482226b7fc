// Uploads the stdin of `skein run` in pieces before the command starts. Every attempt can then read it from
// the beginning, and memory use does not grow with its size.
//
// Like ssh, `skein run` reads stdin by default. It skips a pipe that appears idle, which would block the
// command forever. Unlike ssh, it leaves stdin to an enclosing loop as well, or says that it could not.
// --stdin and -n override all of this.

import { createHash } from "node:crypto";
import type { Client } from "../../client/index.ts";
import { delay } from "../../lib/abort.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import type { StdinPiece } from "../../protocol/model.ts";
import type { Cli } from "../invocation/cli.ts";
import type { StdinSource } from "../process/stdin-source.ts";

export interface StdinOptions {
  /** True always waits for stdin, false never reads it, and undefined guesses. */
  readonly stdin?: boolean | undefined;
  readonly signal: AbortSignal;
}

/** How long to wait for the first byte from a pipe with no known writer. */
const idleMs = 1_000;
/** The wait is longer over ssh, where the writer cannot be inspected. */
const idleRemoteMs = 10_000;
/** After this long, a message explains the wait. */
const tellMs = 3_000;

const unknownPipe: StdinSource = { kind: "data", idle: false, remote: false, shared: false };

const begunText =
  "stdin is not sent: the enclosing loop or script has already read from it. Use --stdin to send the rest, or -n to hide this message.";
const lateText =
  "Data arrived on stdin after the command had started without it. Use --stdin to wait for it, or -n to leave it for an enclosing loop.";
const takenText =
  "The command consumes all of stdin, as with ssh. In a loop that reads stdin, add -n. If this is intended, add --stdin.";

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
  if (source.kind === "begun") cli.say(begunText);
  if (source.kind !== "data") return undefined;
  const chunks = (source.borrow?.(() => cli.say(takenText)) ?? stdin)[Symbol.asyncIterator]();
  const first = chunks.next();
  const silentMs = source.remote ? idleRemoteMs : idleMs;
  if (source.idle && (await told(cli, signal, isSilent(first, silentMs, signal)))) {
    sayIfData(cli, first, lateText);
    return undefined;
  }
  if (source.shared && !source.borrow) sayIfData(cli, first, takenText);
  const closed = new AbortController();
  const all = again(first, chunks, () => closed.abort());
  const pieces = await told(cli, signal, store(client, all, signal), closed);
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
  stop = new AbortController(),
): Promise<T> {
  delay(tellMs, AbortSignal.any([signal, stop.signal])).then(
    () => cli.say("The command starts when stdin is closed. Use -n to start without stdin."),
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

function tooLarge(): SkeinError {
  const gib = (limits.stdinPiecesMax * limits.stdinPieceBytes) / 2 ** 30;
  return new SkeinError("too_large", `stdin is larger than ${gib} GiB.`, {
    hint: "Put it where workers can read it, and pass the file's path.",
  });
}
