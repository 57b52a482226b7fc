// Gives every property test the same seed, so that a run can be repeated. SKEIN_SEED tries another.

import fc from "fast-check";

const seed = Number(process.env["SKEIN_SEED"] ?? 1);
if (!Number.isInteger(seed)) throw new Error("SKEIN_SEED must be a whole number.");
fc.configureGlobal({ seed });
