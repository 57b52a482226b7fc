// The Overview's list of alerts. Each has its fix, and the error behind it if there is one.

import { useQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import { useState } from "react";
import type { OverviewView } from "../../../src/client/index.ts";
import { errorOf } from "../../../src/display/summary-text.ts";
import { client } from "../api/client.ts";
import { useNewestJob } from "../api/summaries.ts";
import { Allowed } from "../ui/allowed.tsx";
import { Dialog, DialogFooter } from "../ui/dialog.tsx";
import { messageOf } from "../ui/parts.tsx";
import type { LossView } from "../../../src/protocol/point-in-time/incident-routes.ts";
import { endedJobsNote, heldBackText, partOfText } from "../../../src/display/lost-commits-text.ts";
import { plural, shortId } from "../../../src/text/format.ts";
import { Prose } from "../ui/prose.tsx";
import { failureOf } from "./actions/change-buttons.tsx";
import { useSending } from "./actions/sending.ts";

const levelSigns = { ok: "✓", warn: "!", bad: "✕" } as const;
const levelLabels = { ok: "fine", warn: "warning", bad: "critical" } as const;

export function Attention({ items }: { readonly items: OverviewView["attention"] }) {
  if (items.length === 0) return null;
  return (
    <section className="card" aria-label="Needs attention">
      <ul className="attention">
        {items.map(({ level, text, hint, link, failures, loss }) => (
          <li key={text} className={`level-${level}`}>
            <span className="mark" role="img" aria-label={levelLabels[level]}>
              {levelSigns[level]}
            </span>
            {link === null ? (
              <p>
                <b>
                  <Prose text={text} />
                </b>{" "}
                <span className="dim">{loss === undefined ? <Prose text={hint} /> : null}</span>
              </p>
            ) : (
              <Link to={link}>
                <b>
                  <Prose text={text} />
                </b>
                {failures === undefined ? null : <NewestError filter={failures} />}
                <span>
                  <Prose text={hint} />
                </span>
              </Link>
            )}
            {loss === undefined ? null : (
              <Allowed>
                <Acknowledge batch={loss} />
              </Allowed>
            )}
          </li>
        ))}
      </ul>
    </section>
  );
}

function NewestError({ filter }: { readonly filter: string }) {
  const { data: job } = useNewestJob(filter);
  const error = job && errorOf(job);
  return error ? <code className="tone-bad">{error}</code> : null;
}

function Acknowledge({ batch }: { readonly batch: number }) {
  const [asks, setAsks] = useState(false);
  const sending = useSending();
  const loss = useQuery({
    queryKey: ["loss", batch],
    queryFn: ({ signal }) => client.loss(batch, {}, { signal }),
    enabled: asks,
    staleTime: 0,
  });
  return (
    <span className="actions">
      <button type="button" onClick={() => setAsks(true)}>
        Acknowledge
      </button>
      <Dialog
        title={`Acknowledge the lost commits at batch ${batch}`}
        open={asks}
        onClose={() => setAsks(false)}
      >
        <p>
          This recovers nothing, and the lost commits are not reported again. Reconcile their time
          span first.
        </p>
        {loss.data ? <HeldBack loss={loss.data} /> : null}
        <p>
          <Prose text={endedJobsNote} />
        </p>
        <DialogFooter
          failure={failureOf(sending) ?? (loss.error ? messageOf(loss.error) : undefined)}
          onClose={() => setAsks(false)}
        >
          <button
            type="button"
            className="primary"
            disabled={loss.isPending || sending.isBusy}
            onClick={() => sending.send(() => client.acknowledgeLoss(batch))}
          >
            It is reconciled
          </button>
        </DialogFooter>
      </Dialog>
    </span>
  );
}

const shownMax = 10;

function HeldBack({ loss: { items, next } }: { readonly loss: LossView }) {
  if (items.length === 0) return <p>It holds back no jobs.</p>;
  return (
    <>
      <p>
        It releases {next === null ? "" : "at least "}
        {plural(items.length, "job")}. A job that ran in that span would run again, so first mark
        its task as succeeded. To release only one queue, run{" "}
        <code>skein journal acknowledge --queue NAME</code>.
      </p>
      <table aria-label="Jobs that are held back">
        <tbody>
          {items.slice(0, shownMax).map((item) => (
            <tr key={item.id}>
              <td>
                <Link to="/jobs/$job" params={{ job: item.id }}>
                  {item.task} {item.callerId ?? shortId(item.id)}
                </Link>
                {item.partOf ? <p className="note">part of {partOfText(item)}</p> : null}
              </td>
              <td>{heldBackText(item)}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {items.length > shownMax ? (
        <p>
          To list them all, run <code>skein journal acknowledge --dry-run</code>.
        </p>
      ) : null}
    </>
  );
}
