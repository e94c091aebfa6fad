using Quorate.CommandLine;
using Quorate.Proxy;
using Quorate.Server.Hosting;

StandardStreams.EnsureOpen();
if (!SystemLibraries.AreFound())
{
    return ExitCodes.Error;
}

UnusedSignals.IgnoreAll();
return ProxyProgram.Takes(args) ? await ProxyProgram.RunAsync(args) : await EtcdProgram.RunAsync(args);
