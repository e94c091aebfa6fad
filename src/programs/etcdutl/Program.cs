using Quorate.CommandLine;
using Quorate.Etcdutl;

StandardStreams.EnsureOpen();
if (!SystemLibraries.AreFound())
{
    return ExitCodes.Error;
}

UnusedSignals.IgnoreAll();
using var output = new StreamWriter(StandardOutput.Open());
Console.SetOut(output);
return UtlProgram.Run(args);
