using Quorate.Client;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Secrets;

/// <summary>Three members on loopback addresses, each with its own copy of a cluster secret, and an operator's files.</summary>
internal sealed class SecretCluster : IAsyncDisposable
{
    /// <summary>What "member status" advises once nobody needs the previous CAs.</summary>
    private const string RetireAdvice = "etcdctl cluster secret retire";

    /// <summary>A busy machine can exceed etcdctl's defaults.</summary>
    public static readonly string[] Timeouts = ["--dial-timeout=20s", "--command-timeout=20s"];

    private readonly TestCluster _cluster = new();

    /// <summary>Creates the members, but does not start them.</summary>
    public SecretCluster(string scheme) => Members.AddRange(Host.Loopbacks(3).Select((host, index) =>
        new ClusterMember($"m{index + 1}", host with { Scheme = scheme }, Programs.Etcd)));

    public List<ClusterMember> Members => _cluster.Members;

    public string InitialCluster => _cluster.InitialCluster;

    public string Folder { get; } = Directory.CreateTempSubdirectory("quorate-secret-").FullName;

    /// <summary>The operator's copy of the secret.</summary>
    public string Secret => $"{Folder}/cluster.secret";

    public string AdminProfile => $"{Folder}/admin.profile";

    /// <summary>The members' addresses, without a scheme.</summary>
    public string Endpoints => string.Join(',', Members.Select(member => $"{member.Host.Address}:2379"));

    /// <summary>Environment variables for etcdctl.</summary>
    public Dictionary<string, string> Variables { get; } = [];

    public Ctl Admin => With($"--profile={AdminProfile}");

    /// <summary>Returns the options of a client, with timeouts for a busy machine.</summary>
    public static EtcdClientOptions OptionsFor(string profile) => new()
    {
        Profile = profile,
        CallTimeout = TimeSpan.FromMinutes(1),
        ConnectTimeout = TimeSpan.FromSeconds(30),
        KeepAliveTimeout = TimeSpan.FromMinutes(1),
        FollowsMembers = false,
    };

    public Ctl With(params string[] credentials) =>
        new(Programs.Etcdctl, Endpoints) { Options = [.. Timeouts, .. credentials], Variables = Variables };

    public string SecretFlag(ClusterMember member) => $"--cluster-secret={CopyOf(member)}";

    public async Task CreateSecretAsync(params string[] flags)
    {
        await With().RunAsync(["cluster", "secret", "new", Secret, .. flags]);
        Members.ForEach(CopySecretTo);
    }

    /// <summary>Starts the members with these flags, and founds the cluster with "cluster init".</summary>
    public Task InitAsync(params string[] flags)
    {
        Start(flags);
        return InitStartedAsync();
    }

    public void Start(params string[] flags)
    {
        foreach (ClusterMember member in Members)
        {
            // The election timeout also extends the timeout of requests, so that they survive a stall.
            member.ExtraArguments.AddRange([SecretFlag(member), "--election-timeout=10000", .. flags]);
            member.Join(Members);
        }
    }

    public async Task InitStartedAsync()
    {
        await using var init = RunningProgram.Start(Programs.Etcdctl,
        [
            $"--cluster-secret={Secret}", $"--endpoints={Endpoints}", .. Timeouts,
            "cluster", "init", "--wait=5m", $"--profile-out={AdminProfile}",
        ], environment: Variables);
        Assert.True(await init.ExitAsync(seconds: 360) == 0, init.Output);
    }

    /// <summary>Overwrites the file in place, as scp does, so the member may see it half written.</summary>
    public void CopySecretTo(ClusterMember member)
    {
        if (!File.Exists(CopyOf(member)))
        {
            File.Copy(Secret, CopyOf(member));
            return;
        }

        using var copy = new FileStream(CopyOf(member), FileMode.Truncate, FileAccess.Write, FileShare.ReadWrite);
        copy.Write(File.ReadAllBytes(Secret));
    }

    public Task IssueAsync(string user, string profile) =>
        With($"--cluster-secret={Secret}").RunAsync("cluster", "issue", user, $"--out={profile}", "--force");

    /// <summary>Retries a command of root. An attempt that an election has interrupted may have taken effect.</summary>
    public Task ChangeAsync(string words)
    {
        Command? last = null;
        return Eventually.HoldsAsync(async () => (last = await Admin.TryAsync(words.Split(' '))).ExitCode == 0
            || last.Error.Contains("already exists", StringComparison.Ordinal), () => $"{words}: {last}", seconds: 300);
    }

    /// <summary>Waits until "member status" prints a text.</summary>
    public Task StatusSaysAsync(string text) => StatusAsync(status => status.Output.Contains(text, StringComparison.Ordinal));

    /// <summary>Waits until all members are up, and none has a concern about its secret or its protection.</summary>
    public Task SettledAsync() => StatusAsync(status => status.Output.Contains("can lose 1", StringComparison.Ordinal)
        && !((string[])["secret", "previous CAs", "certificate"]).Any(status.Output.Contains));

    /// <summary>Waits for the advice to retire the previous CAs, and follows it in the operator's copy.</summary>
    public async Task RetireAsync()
    {
        await StatusSaysAsync(RetireAdvice);

        // The command refuses while a member is slow to respond.
        await ChangeAsync($"cluster secret retire {Secret}");
    }

    public async ValueTask DisposeAsync()
    {
        foreach (ClusterMember member in Members)
        {
            TestContext.Current.TestOutputHelper?.WriteLine($"--- {member.Name}\n{member.Program?.Ending}");
        }

        await _cluster.DisposeAsync();
        Directory.Delete(Folder, recursive: true);
    }

    private string CopyOf(ClusterMember member) => $"{Folder}/{member.Name}.secret";

    private Task StatusAsync(Func<Command, bool> fits)
    {
        Command? last = null;
        return Eventually.HoldsAsync(async () => fits(last = await Admin.TryAsync("member", "status")), () => $"{last}", 300);
    }
}
