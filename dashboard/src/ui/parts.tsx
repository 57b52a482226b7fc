// Small components that many screens share.

import { useQueryClient } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import { useEffect, useState, type ReactNode } from "react";
import { SkeinError } from "../../../src/client/index.ts";
import { ownerText } from "../../../src/display/whom.ts";
import { errorKinds } from "../../../src/protocol/errors.ts";
import { age, count, shortId } from "../../../src/text/format.ts";
import { visibleText } from "../../../src/text/visible-text.ts";
import { toNow, useIsHistorical, useShownTime } from "../api/point-in-time.ts";
import { historicalKey } from "../api/reads.ts";
import { adviceOn } from "./advice.ts";
import { exactTime, localTimes } from "./format.ts";
import { Icon } from "./icons.tsx";
import { Prose } from "./prose.tsx";

/** Returns the current time, and re-renders every second. */
export function useNow(): number {
  const [now, setNow] = useState(Date.now);
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), 1_000);
    return () => clearInterval(timer);
  }, []);
  return now;
}

/** Shows a relative time, with the exact time on hover. */
export function Ago({ at }: { readonly at: string | null }) {
  // Re-render every second.
  useNow();
  const now = useShownTime();
  const isHistorical = useIsHistorical();
  if (at === null) return <span className="dim">–</span>;
  const ms = Math.max(0, now - Date.parse(at));
  return (
    <time dateTime={at} title={exactTime(at)}>
      {ms < 1_000 && !isHistorical ? "now" : `${age(ms)} ago`}
    </time>
  );
}

/** How long something has been as it is: "2 min". */
export function For({ since }: { readonly since: string }) {
  useNow();
  const ms = Math.max(0, useShownTime() - Date.parse(since));
  return (
    <time dateTime={since} title={`Since ${exactTime(since)}`}>
      {age(ms)}
    </time>
  );
}

/** Shows user-supplied text, isolated so that its direction does not affect its neighbors. */
export function Name({ text }: { readonly text: string }) {
  return (
    <bdi className="name" dir="auto" title={text}>
      {text}
    </bdi>
  );
}

/** The owner of something, in a column. */
export function Owner({ by }: { readonly by: string }) {
  return <Name text={ownerText(by)} />;
}

export function Copy({ text, label }: { readonly text: string; readonly label: string }) {
  const [done, setDone] = useState(false);
  useEffect(() => {
    if (!done) return undefined;
    const timer = setTimeout(() => setDone(false), 1_500);
    return () => clearTimeout(timer);
  }, [done]);
  const copy = async () => {
    await navigator.clipboard.writeText(text);
    setDone(true);
  };
  return (
    <button
      type="button"
      className="copy"
      aria-label={done ? undefined : label}
      title={label}
      onClick={() => void copy()}
    >
      {done ? <span aria-live="polite">copied</span> : <Icon name="copy" />}
    </button>
  );
}

/** Shows a shortened id. The tooltip and the copy button have the full id. */
export function Id({ id, what }: { readonly id: string; readonly what: string }) {
  return (
    <span className="id">
      <code title={id}>{shortId(id)}</code>
      <Copy text={id} label={`Copy the ${what} id`} />
    </span>
  );
}

/** A browser would break a line after the hyphens of a flag, which then looks like another command. */
const flag = /((?<!\S)--[a-z-]{1,24})/;

export function Command({ text }: { readonly text: string }) {
  // The flags are at the odd positions.
  const parts = text.split(flag).map((part, at) => (at % 2 ? <span key={at}>{part}</span> : part));
  return (
    <span className="command">
      <code>{parts}</code>
      <Copy text={text} label={`Copy: ${text}`} />
    </span>
  );
}

export function Card(props: {
  readonly title: string;
  readonly note?: ReactNode;
  readonly children: ReactNode;
  readonly wide?: boolean;
}) {
  const { title, note, children, wide } = props;
  return (
    <section className={wide ? "card wide" : "card"} aria-label={title}>
      <header>
        <h2>{title}</h2>
        {note === undefined ? null : <span className="note">{note}</span>}
      </header>
      {children}
    </section>
  );
}

/** A name and its value in a `<dl className="facts">`. */
export function Fact({ name, children }: { readonly name: string; readonly children: ReactNode }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </div>
  );
}

export function Labels({ labels }: { readonly labels: Readonly<Record<string, string>> }) {
  // A label has no lines and no colors, so all of it is written out.
  const pairs = Object.entries(labels).map(([name, value]) => [name, visibleText(value)] as const);
  const text = pairs.map(([name, value]) => `${name}=${value}`).join("  ");
  return pairs.length === 0 ? (
    <span className="dim">–</span>
  ) : (
    <span className="labels" title={text}>
      {pairs.map(([name, value]) => (
        <bdi key={name} className="label" dir="auto">
          {name}={value}
        </bdi>
      ))}
    </span>
  );
}

/** Shows a list's total and how many rows are loaded. */
export function Loaded({ rows, total }: { readonly rows: number; readonly total: number }) {
  return (
    <span className="dim num">
      {rows < total ? `${count(rows)} of ${count(total)} loaded` : count(total)}
    </span>
  );
}

/** An empty state, with its reason and a next step. */
export function Empty({ why, children }: { readonly why: string; readonly children?: ReactNode }) {
  return (
    <div className="empty">
      <p>{why}</p>
      {children}
    </div>
  );
}

/** The text of any error of the page. It includes the advice, which often is the only part that says what to do. */
export function messageOf(error: unknown): string {
  if (!(error instanceof SkeinError)) return error instanceof Error ? error.message : String(error);
  const advice = adviceOn(error);
  return advice ? `${error.message.replace(/(?<![.?!:])$/, ".")} ${advice}` : error.message;
}

/** Shows the error of a failed query. */
export function LoadError({ error, what }: { readonly error: unknown; readonly what: string }) {
  const text = localTimes(messageOf(error));
  const isHistorical = useIsHistorical();
  return (
    <div className="error-note" role="alert">
      <b>{what} cannot be shown.</b>{" "}
      <span>
        <Prose text={text} />
      </span>
      {isHistorical ? <WaysOn error={error} /> : null}
    </div>
  );
}

/** Nothing is polled in a historical view, so the user has to repeat a question that may succeed later. */
function WaysOn({ error }: { readonly error: unknown }) {
  const queries = useQueryClient();
  const mayPass = !(error instanceof SkeinError) || errorKinds[error.code].retryable;
  const again = () =>
    queries.refetchQueries({
      queryKey: [historicalKey],
      type: "active",
      predicate: ({ state }) => state.status === "error",
    });
  return (
    <p className="row">
      {mayPass ? (
        <button type="button" onClick={() => void again()}>
          Try again
        </button>
      ) : null}
      <Link to="." search={toNow} className="button">
        Show the current state
      </Link>
    </p>
  );
}

/** Stands in for the parts of a screen that a historical state does not have. */
export function OnlyNow({ what }: { readonly what: string }) {
  return (
    <p className="note">
      {what} are shown only{" "}
      <Link to="." search={toNow} className="to-moment">
        in the present
      </Link>
      .
    </p>
  );
}

/** Shows the master's message about an invalid filter. */
export function Refused({ error }: { readonly error: SkeinError }) {
  return (
    <p className="error-note" role="alert">
      <Prose text={messageOf(error)} />
    </p>
  );
}

export function Loading({ what }: { readonly what: string }) {
  return (
    <p className="dim loading" role="status">
      Loading {what} …
    </p>
  );
}
