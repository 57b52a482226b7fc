// Keeps certificate checks switched on. Only the first contact, which sends nothing, may go without (D5).

import { isTest, lineAt, type Rule } from "./source.ts";

const firstContact = "src/lib/tls/pinned.ts";
const unchecked = /rejectUnauthorized: (?!true\b)/g;

export const checkCertificateChecks: Rule = (sources) =>
  sources
    .filter(({ path }) => path.startsWith("src/") && !isTest(path))
    .flatMap(({ path, text }) =>
      [...text.matchAll(unchecked)].slice(path === firstContact ? 1 : 0).map((match) => ({
        path,
        line: lineAt(text, match.index),
        rule: "unchecked certificate",
        what: "This connection may accept any certificate.",
        remedy: "open it with the Dialer of src/lib/tls/dialer.ts.",
      })),
    );
