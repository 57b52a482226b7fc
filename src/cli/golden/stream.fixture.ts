// The stream of a job whose step ran again after its worker was lost, and then failed.

export function streamOf(job: string): Uint8Array {
  const items = [
    { kind: "value", step: "answer", value: "Hel" },
    { kind: "gap", message: "Values of attempt 1 may be missing: its worker was lost." },
    { kind: "reset", step: "answer" },
    { kind: "value", step: "answer", value: { text: "Hello\u009b\u202e" } },
  ].map((item, i) => ({ ...item, cursor: `${job}.0.1.${i}` }));
  const events = items.map((item) => `event: ${item.kind}\ndata: ${JSON.stringify(item)}\n\n`);
  const end = { state: "failed", error: { name: "TypeError", message: "no\u202e model" } };
  return Buffer.from(
    `${events.join("")}event: end\nid: ${job}.0.2.0.done\ndata: ${JSON.stringify(end)}\n\n`,
  );
}
