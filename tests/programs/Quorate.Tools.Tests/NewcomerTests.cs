using Quorate.Client;
using Quorate.Client.Members;

namespace Quorate.Tools.Tests;

public sealed class NewcomerTests
{
    [Theory]
    [InlineData("http://new.example:2380", "", "http://0.0.0.0:2380", "http://new.example:2379", "http://0.0.0.0:2379")]
    [InlineData("http://127.0.0.1:2381", "", "http://127.0.0.1:2381", "http://127.0.0.1:2378", "http://127.0.0.1:2378")]
    [InlineData("http://[::1]:22380", "", "http://[::1]:22380", "http://[::1]:22379", "http://[::1]:22379")]
    [InlineData("http://localhost:80", "https://new:443", "http://localhost:80", "https://new:443", "https://0.0.0.0:443")]
    public void The_start_command_has_a_free_client_port_and_listens_on_addresses(string peer, string client, string listenPeer,
        string advertised, string listenClient)
    {
        MemberInfo one = new(1, "one", ["http://localhost:2380"], ["http://localhost:2379"], false);
        MemberInfo added = new(2, "", [peer], [], false);
        Assert.Equal($"etcd --name new --initial-advertise-peer-urls {peer} --listen-peer-urls {listenPeer} "
            + $"--advertise-client-urls {advertised} --listen-client-urls {listenClient} "
            + $"--initial-cluster one=http://localhost:2380,new={peer} --initial-cluster-state existing",
            string.Join(' ', MemberStartCommand.Of("new", peer, client, [one])
                .StartCommand(new MemberAddition(added, [one, added]))));
    }

    [Theory]
    [InlineData("http://10.0.0.2:2380", "http://HOST:2379")]
    [InlineData("http://127.0.0.1:2381", "http://localhost:2379")]
    public void Only_a_member_on_loopback_is_told_to_join_at_loopback(string peer, string expected) =>
        Assert.Equal(expected, new MemberStartCommand("new", peer).JoinCommand(["http://localhost:2379"])[^1]);
}
