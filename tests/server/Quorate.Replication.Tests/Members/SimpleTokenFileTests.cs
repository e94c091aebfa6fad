using Quorate.Protocol;
using Quorate.Storage.Files;

namespace Quorate.Replication.Tests.Members;

public sealed class SimpleTokenFileTests
{
    private const string Path = "/data/member/tokens";

    private readonly VirtualCluster _cluster = VirtualCluster.Started("a", "b", "c");
    private readonly VirtualMember _stopped;
    private readonly string _token;

    public SimpleTokenFileTests()
    {
        Propose(new() { AuthUserAdd = new() { Name = "root", HashedPassword = "QUJD" } });
        Propose(new() { AuthUserGrantRole = new() { User = "root", Role = "root" } });
        Propose(new() { AuthEnable = new() });
        _token = ((AuthenticateResponse)Propose(new() { Authenticate = new() { Name = "root", SimpleToken = "x" } })).Token;
        _cluster.RunFor(TimeSpan.FromSeconds(100));
        _stopped = _cluster.Machines.First(machine => machine != _cluster.Leader);
        _stopped.Stop();
    }

    [Theory]
    [InlineData(190, "root")]
    [InlineData(210, null)]
    public void A_token_survives_a_restart_until_its_five_minutes_have_passed(int downSeconds, string? expected)
    {
        _cluster.RunFor(TimeSpan.FromSeconds(downSeconds));

        Assert.Equal(expected, UserAfterStart());
    }

    [Fact]
    public void A_new_password_revokes_the_token_of_a_stopped_member_and_an_old_file_does_not_revive_it()
    {
        byte[] old = Read();
        Propose(new() { AuthUserChangePassword = new() { Name = "root", HashedPassword = "QUJD" } });
        Assert.Null(UserAfterStart());

        _stopped.Stop();
        Write(old);
        Assert.Null(UserAfterStart());
    }

    [Fact]
    public void A_damaged_file_is_ignored()
    {
        byte[] content = Read();
        content[content.AsSpan().IndexOf("root"u8)] = (byte)'b';
        Write(content);

        Assert.Null(UserAfterStart());
    }

    [Fact]
    public void A_token_survives_a_start_that_was_abandoned_without_a_quorum()
    {
        _stopped.IsConnected = false;
        _stopped.Start();
        _stopped.Crash(Simulation.Disks.CrashLoss.None);
        _stopped.IsConnected = true;

        Assert.Equal("root", UserAfterStart());
    }

    private object Propose(InternalRaftRequest request)
    {
        request.Header = _cluster.Leader.Running.Auth.HeaderOfRoot();
        return _cluster.Wait(_cluster.Leader.Running.ProposeAsync(request, CancellationToken.None).AsTask());
    }

    private string? UserAfterStart()
    {
        _stopped.Start();
        _cluster.Until(() => _stopped.Running.IsReady);
        return _stopped.Running.Auth.UserOfToken(_token);
    }

    private byte[] Read()
    {
        using IFile file = _stopped.Disk.Mount().Open(Path, OpenMode.Read);
        byte[] content = new byte[file.Length];
        file.Read(0, content);
        return content;
    }

    private void Write(byte[] content)
    {
        using IFile file = _stopped.Disk.Mount().Open(Path, OpenMode.Create);
        file.Write(0, content);
    }
}
