using Quorate.Replication;
using Quorate.Replication.Start;
using Quorate.Server.Peers;
using RunningMember = Quorate.Replication.Running.Member;

namespace Quorate.Server.Tests.Api;

public sealed class EarlyEndTests
{
    /// <summary>
    /// A peer can report this member's removal once the peer transport is running, even before startup has finished. Shutdown
    /// must then wait for startup, because it cannot join threads that have not been started yet.
    /// </summary>
    [Fact]
    public async Task A_member_that_is_stopped_during_startup_finishes_starting_first()
    {
        DirectoryInfo directory = Directory.CreateTempSubdirectory("quorate-api-");
        RunningMember? starting = null;
        bool? wasEnding = null;
        var options = new MemberOptions
        {
            Name = "one",
            DataDirectory = Path.Combine(directory.FullName, "data"),
            PeerUrls = ["http://127.0.0.1:1"],
            ClientUrls = ["http://127.0.0.1:2"],
            InitialCluster = [("one", ["http://127.0.0.1:1"])],
            InitialMapSize = 1 << 28,
            UnsafeNoSync = true,
            Log = (level, message, fields) =>
            {
                if (message == "starting etcd server")
                {
                    _ = starting!.EndAsync("removed");
                    wasEnding = starting.Ending.IsCancellationRequested;
                }
            },
        };
        try
        {
            var transport = new PeerTransport(new SocketsHttpHandler(), TimeProvider.System);
            RunningMember member =
                await new MemberStart(options, transport) { Identified = made => starting = made }.RunAsync(default);

            Assert.Equal("removed", await member.Stopped.WaitAsync(TimeSpan.FromSeconds(60)));
            Assert.False(wasEnding);
            Assert.Null(member.Failure);
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }
}
