// A mock of an AI provider. It enforces its limits, charges once for each idempotency key, and records every request.
import { appendFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";

const [requestsMax, wordsPerSecond] = [4, 20_000];
const ledger = process.env["PROVIDER_LEDGER"] ?? join(tmpdir(), "provider-ledger.jsonl");

const charged = new Set<string>();
let recent: { at: number; words: number }[] = [];
let open = 0;

function outcomeOf(key: string, words: number): "rejected" | "repeated" | "charged" {
  const at = performance.now();
  recent = [...recent.filter((one) => one.at > at - 1_000), { at, words }];
  const used = recent.reduce((sum, one) => sum + one.words, 0);
  if (open > requestsMax || used > wordsPerSecond) return "rejected";
  if (charged.has(key)) return "repeated";
  charged.add(key);
  return "charged";
}

async function respond(path: string, key: string, texts: readonly string[]): Promise<unknown> {
  const outcome = outcomeOf(key, texts.join(" ").split(" ").length);
  appendFileSync(ledger, `${JSON.stringify({ path, key, outcome, texts })}\n`);
  if (outcome === "rejected") return undefined;
  await setTimeout(100);
  return texts.map((text) =>
    path === "/embed" ? [text.length, text.codePointAt(0)] : text.split(" ", 5).join(" "),
  );
}

const server = createServer((request, response) => {
  open++;
  response.once("close", () => open--);
  json(request)
    .then((texts) =>
      respond(request.url ?? "", String(request.headers["idempotency-key"]), texts as string[]),
    )
    .then(
      (results) => {
        if (results) response.end(JSON.stringify(results));
        else response.writeHead(429, { "retry-after": "1" }).end();
      },
      () => response.writeHead(400).end(),
    );
});
server.listen(Number(process.env["PORT"] ?? 3001), "127.0.0.1", () => {
  const address = server.address();
  if (typeof address === "object") console.log(`http://127.0.0.1:${address?.port}`);
});
