// A task for sandbox.spec.js, in a module that Skein can bundle.
const { defineTask } = require("skein");

exports.square = defineTask({ name: "square", run: (n) => n * n });
