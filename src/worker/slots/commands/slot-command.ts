// Runs a command for each attempt, with a fresh folder, a clean environment, and its own process group (K11).
// None of its processes outlive the attempt.

import { closeSync, openSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { type FileRecorder, fileRecorder } from "../../../files/named/record-files.ts";
import { systemClock } from "../../../lib/clock.ts";
import type { Child } from "../../../lib/commands/start-command.ts";
import { isWindows } from "../../../lib/platform.ts";
import { invocationOf } from "../../../lib/platform/programs.ts";
import { mergeVariables, variableIn } from "../../../lib/platform/variables.ts";
import type { SavedVariables } from "../../../files/variables-file.ts";
import { orElse } from "../../../lib/untrusted.ts";
import { commandArguments } from "../../../values/command-input.ts";
import { isFullTail, outputTailBytes } from "../../../protocol/data/command-result.ts";
import { excludeVariable } from "../../../protocol/data/kept-files.ts";
import { mayHaveLayout } from "../../../values/layout.ts";
import { withoutSpellings } from "../../../protocol/data/spellings.ts";
import { mayHaveTags } from "../../../protocol/data/values.ts";
import { type CommandResult, type EndReason, endReasons } from "../../../protocol/model.ts";
import { ProgressScanner, OutputTail } from "../common/command-output.ts";
import { CommandStdout } from "../common/command-stdout.ts";
import { commandRefusal, killCommand, terminateCommand } from "../common/descendants.ts";
import { beginPlacing, endPlacing } from "../common/placed-files.ts";
import { cookieName, killStrays } from "../common/process-tree.ts";
import { TaskTokenMask } from "../common/task-token-mask.ts";
import { passOnPriority } from "../common/priority.ts";
import { maskWith } from "../../secrets/process-secrets.ts";
import { onceAllRead, type Piped, type RealPipes } from "../common/real-pipes.ts";
import { phase } from "../common/rows.ts";
import { MaskedOutput, type Print, type SecretMask } from "../../secrets/secret-mask.ts";
import { errorJson } from "../../outcomes/task-errors.ts";
import type { SlotAbort, SlotCode, SlotJob, SlotOutputs } from "../common/wire.ts";
import { createFolder, pathIn, removeFolder } from "./command-folder.ts";
import { awaitLeftovers, findLeftovers, isOfCommand, leftoversText } from "./command-leftovers.ts";
import type { Leftovers } from "./command-leftovers.ts";
import {
  type FoundEntry,
  handOver,
  listEntries,
  type Outputs,
  outputsOf,
} from "./command-outputs.ts";
import { commandEnvironment, startFailure } from "./command-start.ts";
import { asInShell, withUmask } from "./here-command.ts";
import { withOutPath } from "./out-mark.ts";
import { hasContent, listIfPresent, splitByProducts, watchForWrites } from "./written-files.ts";
import type { AttemptMirrors } from "./mirror-input.ts";
import type { ProcessCensus } from "./process-census.ts";
import { firstLineOf, isWindowsShebang, windowsLineEndings } from "./shebang.ts";
import { slotFolder } from "../child/own-folder.ts";
import { sendProgress } from "../child/slot-progress.ts";
import { endWithText } from "../child/slot-result.ts";
import type { RunnerAttempt } from "../child/slot-attempt.ts";
import type { AttemptPerformer, Runner } from "../child/slot-runner.ts";
import { traceAttempt } from "../child/slot-trace.ts";

const failedName = "CommandFailed";
const backlogMax = 1_024 * 1_024;
/** Stopping a service signals its processes one by one, so the slot's signal may follow the command's. */
const signalMs = 20;
/** That wait would slow down shorter commands noticeably, so they notice only a signal that has already arrived. */
const shortRunMs = 1_000;

/** Each `import` resolves its path again, which costs more than placing a small file. */
let commandInputs: Promise<typeof import("./command-inputs.ts")> | undefined;

type Command = Extract<SlotCode, { kind: "command" }>;

export interface CommandRunOptions {
  readonly print: Print;
  readonly pipes: RealPipes;
  readonly census: ProcessCensus;
  /** Tells the slot's other thread and the worker which group runs; 0 for none. */
  readonly onGroup: (group: number) => void;
  /** Called if the slot cannot run anything more. Its attempts are dropped, not failed. */
  readonly onBroken: (reason: string) => void;
  /** The submitter's variables, with --here. */
  readonly saved?: SavedVariables;
  readonly recordFiles?: FileRecorder;
}

export class CommandPerformer implements AttemptPerformer {
  readonly #job: SlotJob;
  readonly #code: Command;
  readonly #runner: Runner;
  readonly #options: CommandRunOptions;
  readonly #mask: SecretMask;

  constructor(job: SlotJob, code: Command, runner: Runner, options: CommandRunOptions) {
    this.#job = job;
    this.#code = code;
    this.#runner = runner;
    this.#options = job.recordsFiles ? { ...options, recordFiles: fileRecorder(code) } : options;
    this.#mask = maskWith({ ...options.saved?.variables, ...job.variables, ...code.env });
  }

  perform(attempt: RunnerAttempt): void {
    // The command may kill this process, and the oldest attempt without an outcome is blamed for that.
    this.#runner.outbox.flush();
    const folder = join(slotFolder, `a${attempt.seq}`);
    attempt.trace = traceAttempt(this.#job, attempt);
    const { input } = attempt;
    const mayHaveFiles =
      this.#code.files !== undefined || mayHaveTags(input) || mayHaveLayout(input);
    if (mayHaveFiles) this.#runner.enter(phase.files);
    try {
      createFolder(folder);
      if (mayHaveFiles) beginPlacing(folder);
    } catch (error) {
      return this.#cannotWrite(error);
    }
    if (mayHaveFiles) void this.#startWithFiles(attempt, folder);
    else this.#start(attempt, folder, withoutSpellings(input));
  }

  /** The time that the files take does not count as run time. */
  async #startWithFiles(attempt: RunnerAttempt, folder: string): Promise<void> {
    const runner = this.#runner;
    const { placeFiles } = await (commandInputs ??= import("./command-inputs.ts"));
    const { files = [], isBuild, cwd } = this.#code;
    const work = isBuild && cwd ? cwd : pathIn(folder, "work");
    const placed = await placeFiles(runner.files, work, files, attempt.input);
    if (runner.endsUnstarted(attempt)) return removeFolder(folder);
    runner.begin(attempt);
    if (placed.kind === "placed") {
      for (const note of placed.notes)
        this.#options.print("stderr", Buffer.from(`skein: ${note}\n`));
      return this.#start(attempt, folder, placed.input, placed.mirrors);
    }
    removeFolder(folder);
    runner.end(attempt, placed.reason.code, errorJson(placed.error));
  }

  #start(attempt: RunnerAttempt, folder: string, input: string, mirrors?: AttemptMirrors): void {
    try {
      writeFileSync(pathIn(folder, "input.json"), `${input}\n`);
      if (mirrors) endPlacing(folder);
    } catch (error) {
      return this.#cannotWrite(error);
    }
    const run = new CommandRun(this.#runner, attempt, {
      folder,
      mask: this.#mask,
      ...this.#options,
    });
    let code: Command;
    try {
      code = withOutPath(this.#code, () => pathIn(folder, "out"));
    } catch (error) {
      return run.fail(endReasons.load, (error as Error).message);
    }
    run.start(this.#job, code, input, mirrors);
  }

  /** A full disk is the worker's problem. The command may succeed elsewhere or later. */
  #cannotWrite(error: unknown): void {
    this.#options.onBroken(`failed to create the command's directory: ${String(error)}`);
  }
}

class CommandRun {
  readonly #runner: Runner;
  readonly #attempt: RunnerAttempt;
  readonly #folder: string;
  readonly #options: CommandRunOptions;
  readonly #mask: SecretMask;
  readonly #tail = new OutputTail(outputTailBytes);
  readonly #stdout = new OutputTail(outputTailBytes);
  #killTimer: NodeJS.Timeout | undefined;
  /** When the grace period of an abort ends. */
  #killAt: number | undefined;
  #percent = 0;
  /** The job's working directory. If undefined, the command starts in an empty folder. */
  #cwd: string | undefined;
  #path: string | undefined;
  #findWrites: (() => FoundEntry[]) | undefined;
  /** Its process may have written files that must be kept. */
  #hasRun = false;
  #mirrors: AttemptMirrors | undefined;
  #namedFiles: ReturnType<FileRecorder> | undefined;
  #hasFiles = false;
  #isBuild = false;
  /** An abort has sent SIGTERM to its processes. */
  #wasSignalled = false;
  /** The processes that were killed after it had exited. */
  #left: Leftovers | undefined;
  #ended = false;

  constructor(
    runner: Runner,
    attempt: RunnerAttempt,
    options: CommandRunOptions & { folder: string; mask: SecretMask },
  ) {
    this.#runner = runner;
    this.#attempt = attempt;
    this.#folder = options.folder;
    this.#mask = options.mask;
    this.#options = options;
  }

  start(job: SlotJob, code: Command, plainInput: string, mirrors?: AttemptMirrors): void {
    const { saved } = this.#options;
    const [program = "", ...args] = asInShell(commandArguments(code, plainInput), saved);
    const env = mergeVariables(job.variables, code.env);
    this.#path = variableIn(env, "PATH") ?? (saved && variableIn(saved.variables, "PATH"));
    this.#cwd = code.cwd;
    this.#mirrors = mirrors;
    const refusal = commandRefusal();
    if (refusal) return this.fail(endReasons.load, refusal, { exitCode: 126 });
    this.#isBuild = code.isBuild === true;
    this.#hasFiles = code.files !== undefined;
    // Stdin is a file, as with `<` in a shell. It can be reopened as /dev/stdin and needs no writer.
    const input = code.stdin === "input" ? pathIn(this.#folder, "input.json") : undefined;
    const file = code.stdinFile ?? input;
    let stdin: number | "ignore" = "ignore";
    let piped: Piped<Child>;
    try {
      if (file !== undefined) stdin = openSync(file, "r");
      // A build serves many jobs, and has no reservation of its own.
      const cpus = code.isBuild ? undefined : job.cpus;
      const variables = commandEnvironment(
        job.job,
        env,
        this.#attempt,
        this.#folder,
        cpus,
        saved?.variables,
      );
      if (!code.isBuild && (code.cwd === undefined || mirrors)) {
        const excluded = code.env[excludeVariable]?.split("/") ?? [];
        this.#findWrites = watchForWrites(pathIn(this.#folder, "work"), excluded, mirrors);
      }
      this.#namedFiles = this.#options.recordFiles?.(plainInput, variables);
      this.#options.census.begin();
      const context = { cwd: code.cwd ?? pathIn(this.#folder, "work"), env: variables };
      const invocation = invocationOf(program, args, context);
      piped = withUmask(saved, () =>
        this.#options.pipes.spawnCommand(invocation.file, invocation.args, {
          ...context,
          windowsVerbatimArguments: invocation.windowsVerbatimArguments,
          folder: this.#folder,
          stdin,
        }),
      );
    } catch (error) {
      return this.#cannotStart(program, error as NodeJS.ErrnoException);
    } finally {
      if (stdin !== "ignore") closeSync(stdin);
    }
    const { child } = piped;
    child.on("error", (error) => {
      if (child.pid === undefined) this.#cannotStart(program, error);
    });
    child.on("exit", (exitCode) => {
      if (exitCode === 127) this.#noteLineEndings(program);
    });
    if (child.pid !== undefined) this.#watch(piped, child.pid);
  }

  /** A script with `#!/usr/bin/env` does start, and `env` then fails to find the interpreter. */
  #noteLineEndings(program: string): void {
    const folder = this.#cwd ?? pathIn(this.#folder, "work");
    const line = firstLineOf(program, folder, this.#path ?? process.env["PATH"] ?? "");
    if (isWindowsShebang(line ?? ""))
      this.#options.print("stderr", Buffer.from(`[skein] ${program}: ${windowsLineEndings}.\n`));
  }

  #watch({ child, stdout, stderr }: Piped<Child>, pid: number): void {
    this.#options.onGroup(pid);
    this.#hasRun = !this.#isBuild;
    passOnPriority(pid);
    this.#attempt.onAbort = (abort) => this.#abort(pid, abort);
    const scanner = new ProgressScanner((line) => {
      this.#percent = line.percent ?? this.#percent;
      sendProgress(this.#runner, this.#attempt, this.#percent, line.message);
    });
    const { pass } = this.#attempt;
    // These listeners come first, so the others see the masked bytes.
    if (pass) for (const stream of [stdout, stderr]) maskTaskToken(stream, pass.token);
    const errors = new MaskedOutput(
      () => this.#mask,
      (stream, chunk) => this.#printed(stderr, stream, chunk),
    );
    const output = new CommandStdout(this.#mask, (stream, chunk, unmasked) => {
      // A build's stdout is no value, so its secrets are neither kept nor worth a warning.
      if (stream === "stdout") {
        this.#printed(stdout, stream, chunk, this.#isBuild ? undefined : unmasked);
        scanner.push(chunk);
      } else if (!this.#isBuild) this.#options.print(stream, chunk);
    });
    stdout.on("data", (chunk: Buffer) => {
      output.push(chunk);
      this.#stdout.push(chunk);
    });
    stderr.on("data", (chunk: Buffer) => errors.push("stderr", chunk));
    child.on("exit", (exitCode, signal) => {
      const closed = () => {
        output.flush();
        errors.flush();
        this.#closed(exitCode, signal);
      };
      this.#endRest(pid, exitCode, () =>
        onceAllRead([stdout, stderr], () => this.#awaitSlotSignal(exitCode, closed)),
      );
    });
  }

  #endRest(pid: number, exitCode: number | null, done: () => void): void {
    const { census } = this.#options;
    const wait = {
      clock: systemClock,
      hasSucceeded: exitCode === 0,
      find: () =>
        census.rulesOutLeftovers(pid, (other) => isOfCommand(other, pid))
          ? undefined
          : findLeftovers(pid, census.before, this.#folder),
      killAt: () => this.#killAt,
      say: (notice: string) => {
        this.#options.print("stderr", Buffer.from(`[skein] ${notice}\n`));
        sendProgress(this.#runner, this.#attempt, this.#percent, notice);
      },
    };
    awaitLeftovers(wait, (left) => {
      this.#left = left;
      this.#wasSignalled = this.#attempt.abort !== undefined;
      this.#killRest(pid);
      done();
    });
  }

  /**
   * A command may trap a service manager's signal and exit with any code, so only the slot's own signal reveals the
   * interruption.
   */
  #awaitSlotSignal(exitCode: number | null, done: () => void): void {
    const isShort = performance.now() - this.#attempt.startedAt < shortRunMs;
    const isQuickSuccess = exitCode === 0 && isShort && !this.#isBuild;
    if (isQuickSuccess || this.#attempt.abort) setImmediate(done);
    else setTimeout(done, signalMs);
  }

  #printed(
    from: Readable,
    stream: "stdout" | "stderr",
    chunk: Uint8Array,
    unmasked?: Uint8Array,
  ): void {
    this.#options.print(stream, chunk, unmasked);
    this.#tail.push(chunk);
    if (this.#runner.outbox.backlog < backlogMax) return;
    from.pause();
    this.#runner.outbox.onceDrained(() => from.resume());
  }

  #abort(pid: number, { graceMs }: SlotAbort): void {
    terminateCommand(pid, this.#options.census.before);
    this.#killAt = systemClock.now() + graceMs;
    this.#killTimer = setTimeout(() => killCommand(pid), graceMs);
  }

  /** Kills the attempt's remaining processes, including daemons that left the group. */
  #killRest(pid: number): void {
    killCommand(pid);
    const cookie = process.env[cookieName];
    if (this.#left && cookie !== undefined) killStrays(cookie, this.#options.census.before);
  }

  #closed(exitCode: number | null, signal: string | null): void {
    clearTimeout(this.#killTimer);
    this.#options.onGroup(0);
    if (this.#ended) return;
    if (exitCode === 0) return this.#succeedUnlessCut();
    const end = exitCode === null ? { signal: signal ?? "unknown" } : { exitCode };
    const message = exitCode === null ? `killed by ${signal}` : `exit code ${exitCode}`;
    this.fail(endReasons.exit, message, { ...end, tail: this.#tail.toString() });
  }

  #succeedUnlessCut(): void {
    const failWith = (message: string) =>
      this.fail(endReasons.error, message, { tail: this.#tail.toString() });
    // A command that traps SIGTERM may exit with 0 halfway (K14). The worker reports the abort's reason instead.
    if (this.#wasSignalled) return failWith("it was stopped before it had finished");
    if (this.#left?.names.length) return failWith(leftoversText(this.#left));
    this.#succeed();
  }

  #succeed(): void {
    // A large result would be stored in the cluster, with the secrets that the build has printed.
    if (this.#isBuild) return endWithText(this.#runner, this.#attempt, "null");
    const stdout = this.#stdout.toString();
    const { job, seq } = this.#attempt;
    const named = this.#namedFiles?.();
    if (named) this.#runner.outbox.named(seq, named);
    if (job.isCached && !this.#stdout.isWhole) this.#runner.outbox.uncacheable(seq, "stdout");
    let found: { readonly outputs: Outputs; readonly others: readonly FoundEntry[] };
    try {
      found = this.#findOutputs();
    } catch (error) {
      return this.fail(endReasons.badResult, (error as Error).message);
    }
    const { outputs, others } = found;
    const mayBePartial = !this.#stdout.isWhole || isFullTail(stdout);
    const more = mayBePartial && { stdoutBytes: this.#stdout.totalBytes };
    this.#ended = true;
    if (outputs.files.length + outputs.layout.length > 0 || hasContent(others))
      return void this.#endWithFiles({ stdout, ...outputs, ...more }, () => ({ work: others }));
    this.#cleanUp();
    const result: CommandResult = { exitCode: 0, stdout, outputs: {}, ...more };
    endWithText(this.#runner, this.#attempt, JSON.stringify(result));
  }

  /** `others` are in the working directory. */
  #findOutputs() {
    const [out, work] = [pathIn(this.#folder, "out"), pathIn(this.#folder, "work")];
    const named = listEntries(out);
    const written = this.#findWrites?.() ?? [];
    if (named.length > 0 || !hasContent(written))
      return { outputs: outputsOf(out, named), others: written };
    const { own, byProducts } = splitByProducts(written);
    return { outputs: outputsOf(work, own), others: byProducts };
  }

  /** If the files cannot be handed over, the attempt fails, and the worker gets its entire folder. */
  async #endWithFiles(
    said: Omit<SlotOutputs, "kind" | "seq" | "micros" | "files"> & Pick<Outputs, "files">,
    findKept: () => Readonly<Record<string, readonly FoundEntry[]>>,
  ): Promise<void> {
    const [runner, attempt] = [this.#runner, this.#attempt];
    const { seq } = attempt;
    const micros = (performance.now() - attempt.startedAt) * 1_000;
    // The command is gone, and its pid may be reused.
    attempt.onAbort = undefined;
    runner.outbox.flush();
    runner.enter(phase.files);
    let handed: Partial<SlotOutputs>;
    try {
      const parts = findKept();
      const kept = Object.values(parts).some(hasContent) && join(slotFolder, `output-${seq}-kept`);
      if (kept) {
        runner.outbox.send({ kind: "packing", seq });
        await (await import("./pack-kept.ts")).packKept(this.#folder, parts, kept);
      }
      handed = { files: handOver(said.files, seq), ...(kept && { kept }) };
    } catch (error) {
      const message = `its files could not be stored: ${(error as Error).message}`;
      const own = { code: endReasons.error.code, error: errorJson({ name: failedName, message }) };
      handed = { files: [], failure: said.failure ?? own, ...this.#leaveFolder() };
    }
    this.#cleanUp();
    runner.endWithOutputs(attempt, { ...said, ...handed, micros });
  }

  #leaveFolder(): Pick<SlotOutputs, "left"> {
    const left = join(slotFolder, `output-${this.#attempt.seq}-left`);
    try {
      renameSync(this.#folder, left);
      return { left };
    } catch {
      return {}; // The command has removed it.
    }
  }

  #cannotStart(program: string, error: NodeJS.ErrnoException): void {
    const isTooLong = error.code === "E2BIG" || (isWindows && error.code === "ENAMETOOLONG");
    if (isTooLong || error.code === "ERR_INVALID_ARG_VALUE") {
      const hint = "Have the command read $SKEIN_INPUT or stdin instead of {}";
      return this.fail(
        endReasons.badInput,
        `the input cannot be passed as an argument: ${error.message}. ${hint}`,
      );
    }
    if (["EAGAIN", "ENOMEM", "EMFILE", "ENFILE"].includes(error.code ?? "")) {
      // The command is not at fault. It may succeed elsewhere or later.
      this.#ended = true;
      return this.#options.onBroken(`the machine cannot start more processes: ${error.message}`);
    }
    const work = this.#hasFiles ? pathIn(this.#folder, "work") : undefined;
    const { message, exitCode } = startFailure(
      program,
      error,
      this.#cwd ?? work,
      this.#path,
      this.#options.saved !== undefined,
    );
    this.fail(endReasons.load, message, { exitCode });
  }

  fail(reason: EndReason, message: string, more: object = {}): void {
    if (this.#ended) return;
    this.#ended = true;
    const failure = { code: reason.code, error: errorJson({ name: failedName, message, ...more }) };
    const findKept = () => ({
      work: this.#findWrites?.() ?? [],
      out: listIfPresent(pathIn(this.#folder, "out")),
    });
    const hasFiles = () => Object.values(findKept()).some(hasContent);
    if (this.#hasRun && orElse(hasFiles, true))
      return void this.#endWithFiles({ stdout: "", files: [], failure }, findKept);
    this.#cleanUp();
    this.#runner.end(this.#attempt, failure.code, failure.error);
  }

  #cleanUp(): void {
    this.#mirrors?.keep();
    removeFolder(this.#folder);
  }
}

function maskTaskToken(stream: Readable, pass: string): void {
  const mask = new TaskTokenMask(pass);
  stream.on("data", (chunk: Buffer) => mask.hide(chunk));
}
