// The errors of the listed jobs, in groups. A group leads to its jobs, and can be retried as a whole.

import { Link } from "@tanstack/react-router";
import { useState } from "react";
import { unreplaced } from "../../../../src/protocol/filter-fields.ts";
import { messagesOf } from "../../../../src/display/summary-text.ts";
import { count, plural } from "../../../../src/text/format.ts";
import { useAccess } from "../../api/access.ts";
import { withValues } from "../../api/filter.ts";
import { useJobErrors } from "../../api/summaries.ts";
import { Ago, LoadError } from "../../ui/parts.tsx";

/** More groups would push the list out of view. */
const fewMax = 3;

export function JobErrors(props: {
  /** The filter as it was typed, and the one by which the jobs are counted. */
  readonly filter: string;
  readonly scope: string;
  readonly failed: number;
  /** The dialog belongs to the page, because a retry makes this section disappear. */
  readonly onRetry: (filter: string) => void;
}) {
  const { filter, scope, failed, onRetry } = props;
  const { data, error } = useJobErrors(unreplaced(scope), failed);
  const { maySubmit } = useAccess();
  const [showsAll, setShowsAll] = useState(false);
  if (error && !data) return <LoadError error={error} what="The errors" />;
  if (!data || data.groups.length === 0) return null;
  const { groups, total, cancelled, partial } = data;
  return (
    <section className="job-errors" aria-label="Errors in these jobs">
      <header className="head-line">
        <h2>
          {plural(total, "job")} failed, with {plural(groups.length, "kind")} of error
        </h2>
        {cancelled ? <span className="note">{cancelledText(cancelled)}</span> : null}
        {groups.length > fewMax ? (
          <button type="button" className="as-link" onClick={() => setShowsAll(!showsAll)}>
            {showsAll ? "Show fewer" : "Show all"}
          </button>
        ) : null}
        {partial === null ? null : <span className="partial">{partial}</span>}
      </header>
      <ul>
        {groups.slice(0, showsAll ? undefined : fewMax).map((one) => {
          const [text, ...others] = messagesOf(one);
          return (
            <li key={one.group}>
              <b className="num">{count(one.count)} ×</b>
              <Link
                to="/jobs"
                search={{ filter: unreplaced(ofGroup(filter, one.group)) }}
                title={text}
              >
                <code>{text}</code>
              </Link>
              <span className="note">
                last <Ago at={one.newest.at} />
              </span>
              {maySubmit ? (
                <button
                  type="button"
                  aria-label={`Retry the jobs with ${text}`}
                  onClick={() => onRetry(ofGroup(scope, one.group))}
                >
                  Retry
                </button>
              ) : null}
              {others.length > 0 ? (
                <details>
                  <summary>{plural(others.length, "other message")}</summary>
                  {others.map((other) => (
                    <code key={other}>{other}</code>
                  ))}
                </details>
              ) : null}
            </li>
          );
        })}
      </ul>
    </section>
  );
}

/** Every error that a retry of these jobs is about, so that nobody retries one unseen. */
export function ErrorsToRetry({ filter }: { readonly filter: string }) {
  const { data, error } = useJobErrors(unreplaced(filter), 0);
  if (error) return <LoadError error={error} what="The errors" />;
  if (!data || data.groups.length === 0) return null;
  return (
    <ul className="retried-errors" aria-label="Errors of these jobs">
      {data.groups.map((one) => (
        <li key={one.group}>
          <b className="num">{count(one.count)} ×</b>
          {messagesOf(one).map((text) => (
            <code key={text}>{text}</code>
          ))}
        </li>
      ))}
      {data.partial === null ? null : <li className="partial">{data.partial}</li>}
    </ul>
  );
}

const ofGroup = (filter: string, group: string): string => withValues(filter, "error", [group]);

const cancelledText = (jobs: number): string =>
  `${count(jobs)} more failed and ${jobs === 1 ? "was" : "were"} then cancelled`;
