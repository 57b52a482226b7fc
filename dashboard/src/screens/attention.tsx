// The Overview's list of problems. Each has its fix, and the error behind it if there is one.

import { useQueryClient } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import { useState } from "react";
import type { OverviewView } from "../../../src/client/index.ts";
import { errorOf } from "../../../src/protocol/summary-text.ts";
import { client } from "../api/client.ts";
import { useNewestJob } from "../api/summaries.ts";
import { Allowed } from "../ui/allowed.tsx";
import { Dialog, DialogFooter } from "../ui/dialog.tsx";
import { messageOf } from "../ui/parts.tsx";

const levelSigns = { ok: "✓", warn: "!", bad: "✕" } as const;
const levelWords = { ok: "fine", warn: "warning", bad: "trouble" } as const;

export function Attention({ items }: { readonly items: OverviewView["attention"] }) {
  if (items.length === 0) return null;
  return (
    <section className="card" aria-label="Needs attention">
      <ul className="attention">
        {items.map(({ level, text, hint, link, failures, loss }) => (
          <li key={text} className={`level-${level}`}>
            <span className="mark" role="img" aria-label={levelWords[level]}>
              {levelSigns[level]}
            </span>
            {link === null ? (
              <p>
                <b>{text}</b> <span className="dim">{loss === undefined ? hint : null}</span>
              </p>
            ) : (
              <Link to={link}>
                <b>{text}</b>
                {failures === undefined ? null : <NewestError filter={failures} />}
                <span>{hint}</span>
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
  const [trouble, setTrouble] = useState<string>();
  const queries = useQueryClient();
  const send = () =>
    client.acknowledgeLoss(batch).then(
      () => queries.invalidateQueries({ queryKey: ["overview"] }),
      (error: unknown) => setTrouble(messageOf(error)),
    );
  return (
    <span className="actions">
      <button type="button" onClick={() => setAsks(true)}>
        Acknowledge
      </button>
      <Dialog title="Acknowledge the loss" open={asks} onClose={() => setAsks(false)}>
        <p>
          This recovers nothing, and the loss is not reported again. Reconcile its time span first.
        </p>
        <DialogFooter trouble={trouble} onClose={() => setAsks(false)}>
          <button type="button" className="primary" onClick={() => void send()}>
            It is reconciled
          </button>
        </DialogFooter>
      </Dialog>
    </span>
  );
}
