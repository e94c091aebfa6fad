using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>Repeatedly reads and records the list of voters while the membership of a cluster changes.</summary>
public sealed class RecordedVoters : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly List<Member[]> _seen = [];
    private readonly Task _reader;

    public RecordedVoters(Func<ClusterMember[]> members) => _reader = Task.Run(() => ReadAsync(members));

    /// <summary>
    /// Asserts that there were always at least <c>fewest</c> voters, and that no member became a voter before it had started.
    /// </summary>
    /// <param name="last">The members that must be the voters at the end.</param>
    public async Task AssertSafeAsync(int fewest, IEnumerable<ClusterMember> last)
    {
        await DisposeAsync();
        Assert.Equal(last.Select(member => member.Host.PeerUrl).Order(), _seen[^1].SelectMany(voter => voter.PeerURLs).Order());
        Assert.All(_seen, voters => Assert.InRange(voters.Length, fewest, int.MaxValue));
        Assert.All(_seen.SelectMany(voters => voters), voter => Assert.NotEmpty(voter.ClientURLs));
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _reader;
    }

    private async Task ReadAsync(Func<ClusterMember[]> members)
    {
        using var connections = new Connections();

        // After this recorder is told to stop, it reads the member list once more to record the final voters.
        for (int turn = 0, triesLeft = 100; triesLeft > 0; turn++)
        {
            bool isLast = _stop.IsCancellationRequested;
            ClusterMember[] all = members();
            try
            {
                MemberListResponse list = await connections.To(all[turn % all.Length]).Cluster
                    .MemberListAsync(new MemberListRequest { Linearizable = true }, deadline: Connection.Within(2));
                _seen.Add([.. list.Members.Where(member => !member.IsLearner)]);
                triesLeft = isLast ? 0 : triesLeft;
            }
            catch (RpcException)
            {
                triesLeft -= isLast ? 1 : 0;
            }

            await Task.Delay(10);
        }
    }
}
