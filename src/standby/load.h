#pragma once

// Whether more threads of this host can run than it has processors.
bool ProcessorsAreBusy();

// The number of processors that this process and its children may use.
long CountOwnProcessors();
