// The lines of all of a job's attempts, merged by time. The search runs on the master.

import { useMemo, useState } from "react";
import type { JobView, LogLineView } from "../../../../src/client/index.ts";
import { plural, shortId } from "../../../../src/text/format.ts";
import { isRefused } from "../../api/lists.ts";
import { useJobLogs } from "../../api/queries.ts";
import { runsOf } from "../../ui/ansi.ts";
import { clockTime } from "../../ui/format.ts";
import { Lines, shortened, type Line } from "../../ui/log-view.tsx";
import { Loading, Refused, LoadError } from "../../ui/parts.tsx";

export function MergedLogs({ job }: { readonly job: JobView }) {
  const [grep, setGrep] = useState("");
  const logs = useJobLogs(job.id, grep, job.ended === null);
  const { data, error, hasNextPage, isFetchingNextPage, fetchNextPage } = logs;
  const pages = data?.pages;
  const lines = useMemo(() => linesOf(pages?.flatMap(({ items }) => items) ?? []), [pages]);
  const missing = new Set(pages?.flatMap(({ partial }) => partial ?? []));
  const empty = grep === "" ? "No output yet." : `No line contains “${grep}” so far.`;
  return (
    <section className="log" aria-label="Output of all tasks">
      <header>
        <Find of="all tasks" onFind={setGrep} />
        <span className="dim num">
          {plural(lines.length, "line")}
          {hasNextPage ? ", possibly more" : ""}
        </span>
        <span className="grow" />
        <code className="dim">skein logs {shortId(job.id)}</code>
      </header>
      {[...missing].map((text) => (
        <p key={text} className="note partial" role="note">
          {text}
        </p>
      ))}
      {isRefused(error) ? <Refused error={error} /> : null}
      {error && !data && !isRefused(error) ? <LoadError error={error} what="The output" /> : null}
      {data ? <Lines lines={lines} empty={empty} /> : error ? null : <Loading what="output" />}
      {hasNextPage ? (
        <button type="button" disabled={isFetchingNextPage} onClick={() => void fetchNextPage()}>
          {isFetchingNextPage ? "Loading …" : "Load more"}
        </button>
      ) : null}
    </section>
  );
}

export function Find({
  of,
  onFind,
}: {
  readonly of: string;
  readonly onFind: (text: string) => void;
}) {
  const [draft, setDraft] = useState("");
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        onFind(draft);
      }}
    >
      <input
        type="search"
        aria-label={`Find in the output of ${of}`}
        placeholder="Find (press Enter)"
        maxLength={1_000}
        value={draft}
        onChange={(event) => {
          setDraft(event.target.value);
          if (event.target.value === "") onFind("");
        }}
      />
    </form>
  );
}

/** Carries ANSI colors over to the next line of the same attempt and stream. */
export function linesOf(items: readonly LogLineView[]): Line[] {
  const styles = new Map<string, string>();
  // Masters may have split a log differently, so a line can appear on two pages.
  const once = new Map(items.map((item) => [item.id, item]));
  return [...once.values()].map(({ at, task, attempt, stream, text }) => {
    const key = `${task} ${attempt} ${stream}`;
    const style = styles.get(key) ?? "";
    styles.set(key, runsOf(text, style).style);
    const from = `${clockTime(at)}  ${task}${attempt > 1 ? ` (${attempt})` : ""}`;
    return { stream, text: shortened(text), style, from };
  });
}
