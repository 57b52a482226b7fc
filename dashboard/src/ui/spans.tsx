// The switch for the time that a screen's charts cover.

import type { Span } from "../api/summaries.ts";

const spanNames: Readonly<Record<Span, string>> = { "15m": "15 min", "24h": "24 h" };

export function Spans(props: { readonly span: Span; readonly onChoose: (span: Span) => void }) {
  return (
    <span className="spans" role="group" aria-label="Time shown">
      {(["15m", "24h"] as const).map((one) => (
        <button
          key={one}
          type="button"
          aria-pressed={one === props.span}
          onClick={() => props.onChoose(one)}
        >
          {spanNames[one]}
        </button>
      ))}
    </span>
  );
}
