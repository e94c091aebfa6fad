using Quorate.CommandLine;
using Quorate.Diagnostics.Supervision;
using Quorate.Etcd;
using Quorate.Proxy;
using Quorate.Server.Api.Services;
using Quorate.Server.Hosting;

QuorateBuildInfo.Current = QuorateBuildInfo.Of(typeof(Program).Assembly);
return ProgramHost.Run(() => RunAsync().GetAwaiter().GetResult(), mayBeService: true);

Task<int> RunAsync()
{
    Supervisor.Default.Run("container-size", () => Task.Run(MemoryLimitWatcher.FollowAsync), CancellationToken.None);
    return ProxyProgram.Takes(args) ? ProxyProgram.RunAsync(args) : EtcdProgram.RunAsync(args, ownsProcess: true);
}
