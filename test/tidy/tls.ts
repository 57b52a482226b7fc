// Keeps certificate checks switched on. Only the first contact, which sends nothing, may go without (D5).
// So may the connection to PostgreSQL, where the `sslmode` of the operator's URL decides (J12).

import { isTest, lineAt, type Rule } from "./source.ts";

const allowedOnce = new Set(["src/lib/tls/pinned.ts", "src/journal/postgres/dial.ts"]);
const unchecked = /rejectUnauthorized: (?!true\b)/g;

export const checkCertificateChecks: Rule = (sources) =>
  sources
    .filter(({ path }) => path.startsWith("src/") && !isTest(path))
    .flatMap(({ path, text }) =>
      [...text.matchAll(unchecked)].slice(allowedOnce.has(path) ? 1 : 0).map((match) => ({
        path,
        line: lineAt(text, match.index),
        rule: "unchecked certificate",
        what: "This connection may accept any certificate.",
        remedy: "open it with the Dialer of src/lib/tls/dialer.ts.",
      })),
    );
