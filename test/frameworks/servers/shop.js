// An Express app that knows nothing about Skein.
import { readFileSync } from "node:fs";
import express from "express";

const greeting = readFileSync("greeting.txt", "utf8").trim();
if (greeting === "") throw new Error("greeting.txt is empty");

const app = express();
app.use(express.json());
app.get("/", (_request, response) => response.send(greeting));
app.post("/orders", (request, response) => {
  response.cookie("a", "1").cookie("b", "2").status(201).json({ ordered: request.body });
});
app.listen(process.env.PORT, "127.0.0.1");
