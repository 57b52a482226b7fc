// The Overview's list of problems. Each has its fix, and the error behind it if there is one.

import { Link } from "@tanstack/react-router";
import type { OverviewView } from "../../../src/client/index.ts";
import { errorOf } from "../../../src/protocol/summary-text.ts";
import { useNewestJob } from "../api/summaries.ts";

const levelSigns = { ok: "✓", warn: "!", bad: "✕" } as const;
const levelWords = { ok: "fine", warn: "warning", bad: "trouble" } as const;

export function Attention({ items }: { readonly items: OverviewView["attention"] }) {
  if (items.length === 0) return null;
  return (
    <section className="card" aria-label="Needs attention">
      <ul className="attention">
        {items.map(({ level, text, hint, link, failures }) => (
          <li key={text} className={`level-${level}`}>
            <span className="mark" role="img" aria-label={levelWords[level]}>
              {levelSigns[level]}
            </span>
            {link === null ? (
              <p>
                <b>{text}</b> <span className="dim">{hint}</span>
              </p>
            ) : (
              <Link to={link}>
                <b>{text}</b>
                {failures === undefined ? null : <NewestError filter={failures} />}
                <span>{hint}</span>
              </Link>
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
