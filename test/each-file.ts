// Runs before each test file, in a process that the files share.

import fc from "fast-check";

// Every property test has the same seed, so that a run can be repeated. SKEIN_SEED tries another.
const seed = Number(process.env["SKEIN_SEED"] ?? 1);
if (!Number.isInteger(seed)) throw new Error("SKEIN_SEED must be a whole number.");
fc.configureGlobal({ seed });

// A command that an earlier file ran in this process may have narrowed the umask, and so may the user's shell.
process.umask(0o022);
