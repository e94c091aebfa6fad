using Quorate.CommandLine;
using Quorate.Diagnostics.Supervision;
using Quorate.Etcd;
using Quorate.Fairness;
using Quorate.Proxy;
using Quorate.Server.Api.Services;
using Quorate.Server.Hosting;

FitYoungGeneration();
QuorateBuildInfo.Current = QuorateBuildInfo.Of(typeof(Program).Assembly);
return ProgramHost.Run(() => RunAsync().GetAwaiter().GetResult(), mayBeService: true);

Task<int> RunAsync()
{
    Supervisor.Default.Run("container-size", () => Task.Run(MemoryLimitWatcher.FollowAsync), CancellationToken.None);
    return ProxyProgram.Takes(args) ? ProxyProgram.RunAsync(args) : EtcdProgram.RunAsync(args, ownsProcess: true);
}

// The size in the project file saves processor time, but takes too much of a small heap. A running process cannot change it.
static void FitYoungGeneration()
{
    YoungGeneration.Bytes = GC.GetConfigurationVariables().GetValueOrDefault("GCGen0MaxBudget") as long? ?? 0;
    long fitting = YoungGeneration.LargestFor(ProcessMemory.Heap);
    if (YoungGeneration.Bytes > fitting)
    {
        ProcessRestarter.RestartWith(YoungGeneration.Variable, $"{fitting:x}");
    }
}
