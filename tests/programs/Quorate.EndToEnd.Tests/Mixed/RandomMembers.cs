using Quorate.EndToEnd.Tests.Differential;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>
/// Generates random membership changes, many of them invalid. It adds only learners, so the quorum is unaffected.
/// </summary>
internal sealed class RandomMembers(Random random)
{
    private readonly List<ulong> _ids = [7];

    public Step Next()
    {
        string url = $"http://127.0.0.1:{random.Next(1, 5)}";
        ulong id = _ids[random.Next(_ids.Count)];
        return random.Next(6) switch
        {
            < 2 => Add(url),
            2 => Step.Of("root", new MemberUpdateRequest { ID = id, PeerURLs = { url } }, (side, request, options) =>
                side.Calls.Cluster.MemberUpdateAsync(request, options)),
            3 => Step.Of("root", new MemberPromoteRequest { ID = id }, (side, request, options) =>
                side.Calls.Cluster.MemberPromoteAsync(request, options)),
            _ => Step.Of("root", new MemberRemoveRequest { ID = id }, (side, request, options) =>
                side.Calls.Cluster.MemberRemoveAsync(request, options)),
        };
    }

    private Step Add(string url)
    {
        var request = new MemberAddRequest { PeerURLs = { url }, IsLearner = true };
        return new Step($"root: {nameof(MemberAddRequest)} {request}", async side =>
        {
            MemberAddResponse response = await side.Calls.Cluster.MemberAddAsync(request, side.As("root"));
            _ids.Add(response.Member.ID);
            return $"{response.Member.ID:x}";
        });
    }
}
