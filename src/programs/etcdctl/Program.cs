using System.Collections;
using Quorate.CommandLine;
using Quorate.Etcdctl;

StandardStreams.EnsureOpen();
if (!SystemLibraries.AreFound())
{
    return ExitCodes.Error;
}

UnusedSignals.IgnoreAll();
return await CtlProgram.RunAsync(ProgramArguments.Exact(args), Environment.GetEnvironmentVariables().Cast<DictionaryEntry>()
    .ToDictionary(entry => (string)entry.Key, entry => (string?)entry.Value ?? ""));
