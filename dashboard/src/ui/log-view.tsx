// Shows an attempt's output live. The view follows the end until the user scrolls up.

import { useVirtualizer } from "@tanstack/react-virtual";
import { useEffect, useMemo, useRef, useState } from "react";
import type { TaskDetailView } from "../../../src/client/index.ts";
import { pause } from "../../../src/client/wait.ts";
import { shellWord } from "../../../src/text/shell/command-line.ts";
import { SkeinError } from "../../../src/protocol/errors.ts";
import { logLimits } from "../../../src/protocol/limits/logs.ts";
import { hasNoLog } from "../../../src/display/summary-text.ts";
import { count, plural, shortId, sizeText } from "../../../src/text/format.ts";
import { client } from "../api/client.ts";
import { isMounted, mountedPollMs } from "../api/mount.ts";
import { isPaused } from "../api/pause.ts";
import { runsOf } from "./ansi.ts";
import { fieldsOf } from "./log-fields.ts";
import { messageOf } from "./parts.tsx";
import { Prose } from "./prose.tsx";
import { useJob } from "../api/queries.ts";

export interface Line {
  readonly stream: "stdout" | "stderr";
  readonly text: string;
  readonly style: string;
  /** The line's source in a merged log, shown instead of the line number. */
  readonly from?: string;
  /** Whether the line is a notice about missing output. */
  readonly missing?: boolean;
}

/** The page requests this many last lines and keeps twice as many. `skein logs` shows the rest. */
const tail = logLimits.logTailLinesMax;
const linesMax = 2 * tail;
const charsMax = 16_000_000;
const lineMax = 20_000;
const flushMs = 150;

interface LogState {
  readonly lines: readonly Line[];
  /** Whether earlier lines were left out. */
  readonly isCut: boolean;
  /** Notices about output that is, or may be, lost. */
  readonly missing: readonly string[];
  readonly size: number;
  readonly done: boolean;
  readonly failure: unknown;
}
const none: LogState = {
  lines: [],
  isCut: false,
  missing: [],
  size: 0,
  done: false,
  failure: undefined,
};
const silent: LogState = { ...none, done: true };

/** A follower of an empty log gets a notice, and a later reader gets `not_found`. */
function foundNothing({ done, size, failure }: LogState): boolean {
  const isMissing = failure instanceof SkeinError && failure.code === "not_found";
  return done && size === 0 && (failure === undefined || isMissing);
}

export function LogView(props: {
  readonly job: string;
  readonly task: number;
  readonly attempt: TaskDetailView["attempts"][number];
  /** Shows only what this step printed. */
  readonly step?: string | undefined;
}) {
  const { job, task, step } = props;
  const { attempt, state } = props.attempt;
  const read = useLog({ job, task, attempt, step }, state === "running" || state === "assigned");
  const log = hasNoLog(props.attempt) && foundNothing(read) ? silent : read;
  const [find, setFind] = useState("");
  const shown = useMemo(() => {
    if (find === "") return log.lines;
    const wanted = find.toLowerCase();
    return log.lines.filter(({ text }) => text.toLowerCase().includes(wanted));
  }, [log.lines, find]);
  const found =
    find === ""
      ? plural(log.lines.length, "line")
      : `${count(shown.length)} of ${plural(log.lines.length, "line")}`;
  const isNamed = useJob(job).data?.app !== undefined;
  const empty =
    (log.done ? "No output to show." : "No output yet.") +
    (isNamed ? " A hosted worker records ctx.log, but not console.log." : "");
  const source = step === undefined ? `task ${task}` : `step ${step}`;
  return (
    <section className="log" aria-label={`Output of ${source}, attempt ${attempt}`}>
      <header>
        <input
          type="search"
          aria-label="Find in the output"
          placeholder="Find"
          value={find}
          onChange={(event) => setFind(event.target.value)}
        />
        <span className="dim num">
          {found}, {sizeText(log.size)}
          {log.done ? "" : ", live"}
        </span>
        <span className="grow" />
        <code className="dim">
          skein logs {shortId(job)}/{task}
          {step === undefined ? "" : ` --step ${shellWord(step)}`}
        </code>
      </header>
      {log.isCut ? (
        <p className="note partial">
          These are the last {plural(log.lines.length, "line")}; the command above prints all of
          them.
        </p>
      ) : null}
      {log.missing.map((text) => (
        <p key={text} className="note partial" role="note">
          {text}
        </p>
      ))}
      {log.failure === undefined ? null : (
        <p className="error-note" role="alert">
          <Prose text={messageOf(log.failure)} />
        </p>
      )}
      <Lines lines={shown} empty={empty} />
    </section>
  );
}

/** A virtualized list of output lines. */
export function Lines({
  lines,
  empty,
}: {
  readonly lines: readonly Line[];
  readonly empty: string;
}) {
  const scroller = useRef<HTMLDivElement>(null);
  const follows = useRef(true);
  const virtual = useVirtualizer({
    count: lines.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => 18,
    overscan: 30,
  });
  useEffect(() => {
    if (follows.current && lines.length > 0) virtual.scrollToIndex(lines.length - 1);
  }, [lines.length, virtual]);
  return (
    <div
      ref={scroller}
      className="lines"
      tabIndex={0}
      role="log"
      aria-live="off"
      aria-label="Output"
      onScroll={({ currentTarget: at }) => {
        follows.current = at.scrollTop + at.clientHeight >= at.scrollHeight - 24;
      }}
    >
      {lines.length === 0 ? <p className="dim">{empty}</p> : null}
      <div style={{ height: virtual.getTotalSize(), position: "relative" }}>
        {virtual.getVirtualItems().map(({ index, start }) => {
          const line = lines[index];
          return line ? (
            <div
              key={index}
              className={line.missing ? "line missing" : `line ${line.stream}`}
              style={{ transform: `translateY(${start}px)` }}
            >
              {line.from === undefined ? (
                <span className="n" aria-hidden="true">
                  {index + 1}
                </span>
              ) : (
                <span className="n of">{line.from}</span>
              )}
              <Text line={line} />
            </div>
          ) : null;
        })}
      </div>
    </div>
  );
}

function Text({ line }: { readonly line: Line }) {
  const fields = fieldsOf(line.text);
  if (fields) {
    const { level, message, rest } = fields;
    return (
      <span dir="auto" className={`text said-${level}`} title={line.text}>
        <b>{level}</b> {message} <span className="dim">{rest}</span>
      </span>
    );
  }
  return (
    <span dir="auto" className="text">
      {runsOf(line.text, line.style).runs.map((run, at) => (
        <span key={at} className={run.style}>
          {run.text}
        </span>
      ))}
    </span>
  );
}

interface LogSource {
  readonly job: string;
  readonly task: number;
  readonly attempt: number;
  readonly step: string | undefined;
}

function useLog({ job, task, attempt, step }: LogSource, isLive: boolean): LogState {
  const [state, setState] = useState(none);
  const isStillLive = useRef(isLive);
  useEffect(() => void (isStillLive.current = isLive), [isLive]);
  useEffect(() => {
    const stop = new AbortController();
    const gathered = new LineAssembler();
    setState(none);
    const timer = setInterval(() => {
      if (gathered.isNew && !isPaused()) setState(gathered.take());
    }, flushMs);
    let from: number | undefined;
    const read = async (follow: boolean) => {
      // Retry through any outage. The banner reports it, and the log resumes afterward.
      const retryMs = Infinity;
      const part = from === undefined ? { tail } : { from };
      const options = { attempt, step, follow, ...part, retryMs, signal: stop.signal };
      for await (const record of client.logs(job, task, options)) {
        from = record.end;
        if (record.missing) gathered.miss(record.stream, new TextDecoder().decode(record.bytes));
        else gathered.add(record.stream, record.bytes);
      }
    };
    const poll = async () => {
      while (isStillLive.current) {
        // A log is missing until its first line. The last read reports any error that remains.
        // oxlint-disable-next-line no-await-in-loop -- one read after the other
        if (!document.hidden) await read(false).catch(() => {});
        // oxlint-disable-next-line no-await-in-loop -- the same
        await pause(mountedPollMs, stop.signal);
      }
      await read(false);
    };
    (isMounted ? poll() : read(isLive)).then(
      () => gathered.end(undefined),
      (error: unknown) => gathered.end(error),
    );
    return () => {
      clearInterval(timer);
      stop.abort();
    };
    // `isLive` is left out on purpose: a followed log ends by itself, and a reload would lose the scroll
    // position.
  }, [job, task, attempt, step]);
  return state;
}

export const shortened = (line: string): string =>
  line.length > lineMax ? `${line.slice(0, lineMax)} … (${count(line.length)} characters)` : line;

/** Assembles chunks of output into lines. The last line of each stream may be unfinished. */
class LineAssembler {
  isNew = false;
  #lines: Line[] = [];
  #isCut = false;
  #chars = 0;
  #size = 0;
  readonly #missing = new Set<string>();
  #done = false;
  #failure: unknown;
  readonly #rest = { stdout: "", stderr: "" };
  readonly #style = { stdout: "", stderr: "" };
  readonly #decoders = { stdout: new TextDecoder(), stderr: new TextDecoder() };

  add(stream: "stdout" | "stderr", piece: Uint8Array): void {
    this.isNew = true;
    this.#size += piece.length;
    const text = this.#rest[stream] + this.#decoders[stream].decode(piece, { stream: true });
    const lines = text.split("\n");
    this.#rest[stream] = lines.pop() ?? "";
    for (const line of lines) this.#push(stream, line);
    // The master splits longer lines too.
    if (this.#rest[stream].length >= logLimits.logLineBytesMax) this.#endLine(stream);
    // Allow for one unfinished line per stream, which may have merged with the next.
    this.#isCut ||= this.#lines.length >= tail - 2;
    this.#dropFirst();
  }

  #dropFirst(): void {
    let over = 0;
    while (this.#lines.length - over > linesMax || this.#chars > charsMax) {
      this.#chars -= this.#lines[over++]?.text.length ?? 0;
    }
    if (over === 0) return;
    this.#lines = this.#lines.slice(over);
    this.#isCut = true;
  }

  #endLine(stream: "stdout" | "stderr"): void {
    if (this.#rest[stream] !== "") this.#push(stream, this.#rest[stream]);
    this.#rest[stream] = "";
  }

  miss(stream: "stdout" | "stderr", sentence: string): void {
    this.isNew = true;
    const text = sentence.trim();
    this.#missing.add(text);
    this.#add({ stream, text: `⚠ ${text}`, style: "", missing: true });
  }

  end(failure: unknown): void {
    for (const stream of ["stdout", "stderr"] as const) this.#endLine(stream);
    this.isNew = true;
    this.#done = true;
    this.#failure = failure;
  }

  take(): LogState {
    this.isNew = false;
    return {
      lines: [...this.#lines],
      isCut: this.#isCut,
      missing: [...this.#missing],
      size: this.#size,
      done: this.#done,
      failure: this.#failure,
    };
  }

  #add(line: Line): void {
    this.#lines.push(line);
    this.#chars += line.text.length;
  }

  #push(stream: "stdout" | "stderr", line: string): void {
    const text = shortened(line);
    const style = this.#style[stream];
    this.#add({ stream, text, style });
    this.#style[stream] = runsOf(line, style).style;
  }
}
