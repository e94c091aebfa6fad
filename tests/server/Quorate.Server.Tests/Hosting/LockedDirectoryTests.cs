using Quorate.Server.Hosting;
using Quorate.Server.Tests.Security;

namespace Quorate.Server.Tests.Hosting;

/// <summary>An embedded member whose data directory is in use by another member.</summary>
public sealed class LockedDirectoryTests : IDisposable
{
    private static readonly TimeSpan s_limit = TimeSpan.FromMinutes(1);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("quorate-locked-");

    private EtcdServerOptions Options => new()
    {
        DataDirectory = _directory.FullName,
        ListenClientUrls = ["http://127.0.0.1:0"],
        ListenPeerUrls = ["http://127.0.0.1:0"],
    };

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task The_start_says_why_it_waits_and_ends_when_it_is_cancelled_or_the_directory_is_free()
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        await using EtcdServer first = await EtcdServer.StartAsync(Options, cancellation);
        using var stop = new CancellationTokenSource();
        Task<EtcdServer> cancelled = await BeginWaitingAsync(stop.Token);

        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled.WaitAsync(s_limit, cancellation));

        Task<EtcdServer> patient = await BeginWaitingAsync(cancellation);
        await first.StopAsync();
        await using EtcdServer successor = await patient.WaitAsync(s_limit, cancellation);
        Assert.Equal(first.Member.Id, successor.Member.Id);
    }

    /// <summary>Returns the task of a start that waits. Fails if the start blocks the thread of its caller instead.</summary>
    private async Task<Task<EtcdServer>> BeginWaitingAsync(CancellationToken cancellation)
    {
        var log = new RecordedLog();
        Task<EtcdServer> starting = await Task
            .Run<Task<EtcdServer>>(() => new EtcdServerStarter(Options.ToFlags(), log.Log).RunAsync(cancellation), cancellation)
            .WaitAsync(s_limit, cancellation);
        await log.LineAsync("waiting for the database, which another member or tool has locked");
        return starting;
    }
}
