using Quorate;
using Quorate.Client;

// Lists the members of a cluster, adds one by its peer URL, and removes it again:
//   dotnet run --project samples/MemberManagement -- http://192.168.10.109:2379 http://192.168.10.117:2380
// Or changes one member, given by its name:
//   dotnet run --project samples/MemberManagement -- http://192.168.10.109:2379 remove etcd04
if (args is not ([_, _] or [_, "remove" or "promote" or "lead", _] or [_, "update", _, _]))
{
    Console.Error.WriteLine("""
        usage: MemberManagement CLIENT_URLS NEW_PEER_URL
               MemberManagement CLIENT_URLS remove|promote|lead NAME
               MemberManagement CLIENT_URLS update NAME PEER_URL
        """);
    return 2;
}

// The first call waits for the JIT compiler, which can take seconds on a busy machine.
TimeSpan timeout = TimeSpan.FromSeconds(30);
await using var client = new EtcdClient(
    new EtcdClientOptions { Endpoints = args[0].Split(','), ConnectTimeout = timeout, CallTimeout = timeout });
await ListAsync("members");

if (args is [_, string change, string target, ..])
{
    await (change switch
    {
        "remove" => client.RemoveMemberAsync(target, wait: timeout),
        "promote" => client.PromoteMemberAsync(target, waitsForCatchUp: true),
        "lead" => client.MoveLeaderAsync(target),
        _ => client.UpdateMemberAsync(target, [args[3]]),
    });
    Console.WriteLine($"done: {change} {target}");
    return 0;
}

MemberInfo added = await AddAsync(args[1]);
Console.WriteLine($"added {added.IdText} {string.Join(',', added.PeerUrls)}");
await ListAsync("after the addition");

// A member gets its name only when it starts, so this one is removed by its id.
await client.RemoveMemberAsync(added.Id);
Console.WriteLine($"removed {added.IdText}");
await ListAsync("after the removal");
return 0;

async Task<MemberInfo> AddAsync(string peerUrl)
{
    try
    {
        // A cluster refuses new members until its members have been connected for 5 seconds. The new voter counts at
        // once, so a cluster of one takes no writes until it runs. AddAndPromoteMemberAsync avoids that pause.
        return (await client.AddMemberAsync([peerUrl], isLearner: false, wait: TimeSpan.FromSeconds(30))).Member;
    }
    catch (EtcdException error) when (error.MayHaveHappened)
    {
        // A request that timed out may have added the member all the same.
        IReadOnlyList<MemberInfo> members = await client.ListMembersAsync();
        if (members.FirstOrDefault(member => !member.IsStarted && member.PeerUrls.Contains(peerUrl)) is { } found)
        {
            return found;
        }

        throw;
    }
}

async Task ListAsync(string title)
{
    Console.WriteLine($"{title}:");
    foreach (MemberInfo member in await client.ListMembersAsync())
    {
        string name = member.IsStarted ? member.Name : "(unstarted)";
        string peers = string.Join(',', member.PeerUrls), clients = string.Join(',', member.ClientUrls);
        Console.WriteLine($"  {member.IdText} {name} peers={peers} clients={clients}");
    }
}
