using System.Text;
using Google.Protobuf;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;
using Quorate.WebConsole;

namespace Quorate.EndToEnd.Tests.Api;

/// <summary>
/// Calls every method on every route as every kind of user, and compares with Go etcd if it is installed.
/// </summary>
public sealed class RightsMatrixTests(ITestOutputHelper output)
{
    private const string EmptyUser = "etcdserver: user name is empty";
    private const string Denied = "etcdserver: permission denied";
    private const string Invalid = "etcdserver: invalid auth token";
    private const string Unknown = "etcdserver: user name not found";
    private const string Old = "etcdserver: revision of auth store is old";

    /// <summary>
    /// Users with write permission come last, because their writes would change the responses that the other users get.
    /// </summary>
    private static readonly string[] s_callers =
        ["nobody", "none", "observer", "backup", "maintainer", "deleted", "old", "oldKeys", "reused", "keys", "root"];

    /// <summary>The column of each reserved role: what its user may do beyond a user without roles.</summary>
    private static readonly Dictionary<string, Right[]> s_reserved = new()
    {
        ["observer"] = [Right.KeysOrObserver, Right.RootOrObserver],
        ["backup"] =
            [Right.KeysOrObserver, Right.RootOrObserver, Right.KeysOrBackup, Right.RootOrBackup, Right.RootOrBackupOrMaintainer],
        ["maintainer"] = [Right.RootOrMaintainer, Right.RootOrBackupOrMaintainer],
    };

    [Fact]
    public void Every_method_has_a_row() =>
        Assert.Equal(RpcMethod.All.Keys.Order(), Calls().Select(call => $"/{call.Row.Method}").Distinct().Order());

    [Fact]
    public void Every_route_of_the_console_has_a_row() => Assert.Empty(
        ConsoleRoutes.Names.Select(name => $"console/{name}").Except(RightsTable.ConsoleRows.Select(row => row.Path)));

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Each_request_is_allowed_or_rejected_according_to_the_permissions_of_its_user(bool hasWebTokens)
    {
        using var secret = new SecretFile();
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd], Flags(hasWebTokens, secret));
        using var side = new RightsSide(cluster.Members[0]) { UsesWebSockets = true };
        await side.EnableAsync();
        var wrong = new StringBuilder();
        foreach ((string path, string? body, Right right) in RightsTable.ConsoleRows)
        {
            foreach (string caller in s_callers)
            {
                string answer = await side.AskConsoleAsync(caller, path, body);
                bool isRefused = ((string[])[EmptyUser, Denied, Invalid, Old, Unknown, "Unauthorized", "log in again"])
                    .Any(text => answer.Contains(text, StringComparison.Ordinal));
                if (isRefused != (right != Right.None && ExpectedError(caller, path, right, hasWebTokens).Length > 0))
                {
                    wrong.Append($"\n{caller}: {path}: {answer}");
                }
            }
        }

        foreach ((string caller, (string method, IMessage request, Right right)) in Calls())
        {
            string answer = await side.AskAsync(caller, method, request),
                refusal = ExpectedError(caller, method, right, hasWebTokens);
            bool isRight = refusal.Length > 0
                ? answer.EndsWith(refusal, StringComparison.Ordinal) && !answer.Contains(';', StringComparison.Ordinal)
                : !((string[])[EmptyUser, Denied, Invalid, Old]).Any(text => answer.Contains(text, StringComparison.Ordinal));
            if (!isRight)
            {
                wrong.Append($"\n{caller}: {method} {request}: {answer}, not {(refusal.Length > 0 ? refusal : "allowed")}");
            }
        }

        Assert.True(wrong.Length == 0, wrong.ToString());
    }

    [Theory]
    [Interop]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Quorate_and_Go_etcd_allow_and_reject_the_same_requests_for_each_user(bool hasWebTokens)
    {
        GoEtcd rules = GoEtcd.Newest;
        using var secret = new SecretFile();
        string[] flags = Flags(hasWebTokens, secret);
        await using TestCluster ours = await TestCluster.StartAsync([Programs.Etcd], flags);
        await using TestCluster theirs = await TestCluster.StartAsync([GoEtcd.Newest.Etcd], flags);
        using RightsSide our = new(ours.Members[0]), their = new(theirs.Members[0]);
        await Task.WhenAll(our.EnableAsync(), their.EnableAsync());
        var differences = new StringBuilder();
        foreach ((string caller, (string method, IMessage request, Right right)) in Calls())
        {
            // Skip one case: Go etcd lets an administrator disable auth with a JWT from an old auth revision.
            if (RightsTable.IsOfEtcd(method) && (!hasWebTokens || (caller, method) != ("old", RightsTable.Last.Method)))
            {
                Task<string> ourAnswer = our.AskAsync(caller, method, request),
                    theirAnswer = their.AskAsync(caller, method, request);
                if (await ourAnswer != await theirAnswer && !IsKnown(caller, method, right, rules, hasWebTokens))
                {
                    differences.Append($"\n{caller}: {method} {request}:\n  ours {await ourAnswer}\n  Go's {await theirAnswer}");
                }
            }
        }

        output.WriteLine($"beside etcd {rules.Version}");
        Assert.True(differences.Length == 0, differences.ToString());
    }

    /// <summary>
    /// Pairs every user with every request. The AuthDisable requests come last, and root sends the very last one, because only
    /// root may disable auth.
    /// </summary>
    private static IEnumerable<(string Caller, (string Method, IMessage Request, Right Right) Row)> Calls() =>
        s_callers.SelectMany(caller => RightsTable.Rows.Select(row => (caller, row)))
            .Concat(s_callers.Select(caller => (caller, RightsTable.Last)));

    /// <summary>
    /// Whether Quorate and Go etcd are expected to answer differently. Either docs/reference/compatibility.md lists the
    /// difference, or the Go etcd release under test behaves differently from etcd 3.7 (spec 03 §1, §6.7).
    /// </summary>
    private static bool IsKnown(string caller, string method, Right right, GoEtcd rules, bool hasWebTokens) =>
        method.Split('/')[1] switch
        {
            "RangeStream" or "AuthStatus" => rules.Version.Minor < 7,
            "Status" => !rules.LetsUsersSeeStatus,
            "Defragment" or "Hash" or "HashKV" or "Snapshot" when rules.Version.Minor < 6 => true,
            "Observe" => caller != "keys" && caller != "root",
            _ when IsAllowedByReservedRole(caller, right) => true,
            _ => hasWebTokens && caller == "old" && WithoutReservedRoles(right) == Right.Root,
        };

    private static bool IsAllowedByReservedRole(string caller, Right right) =>
        s_reserved.TryGetValue(caller, out Right[]? rights) && rights.Contains(right);

    private static Right WithoutReservedRoles(Right right) => right switch
    {
        Right.KeysOrObserver or Right.KeysOrBackup => Right.Keys,
        Right.RootOrObserver or Right.RootOrBackup or Right.RootOrMaintainer or Right.RootOrBackupOrMaintainer => Right.Root,
        _ => right,
    };

    /// <summary>
    /// Returns the error that the caller should get for the method, or an empty string if the call is allowed. The server
    /// validates an auth token even if the method does not require one.
    /// </summary>
    private static string ExpectedError(string caller, string method, Right right, bool hasWebTokens) => (caller, right) switch
    {
        _ when method.EndsWith("/Authenticate", StringComparison.Ordinal) => "",
        _ when method.StartsWith("grpc.health.", StringComparison.Ordinal) => "",
        _ when IsAllowedByReservedRole(caller, right) => "",
        _ when WithoutReservedRoles(right) != right => ExpectedError(caller, method, WithoutReservedRoles(right), hasWebTokens),
        ("oldKeys" or "reused", Right.Root) when hasWebTokens => Denied,
        ("oldKeys" or "reused", _) => ExpectedError("old", method, right, hasWebTokens),
        ("deleted" or "old", _) when !hasWebTokens => Invalid,
        ("deleted" or "old", Right.None) when method.EndsWith("/Txn", StringComparison.Ordinal) => Old,
        (_, Right.None) => "",
        ("nobody", _) => EmptyUser,
        ("root", _) or (_, Right.Login) => "",
        ("old", _) or ("deleted", Right.Keys or Right.User) => Old,
        ("deleted", Right.Root) => Unknown,
        ("keys", Right.Keys) or (_, Right.User) => "",
        _ => Denied,
    };

    private static string[] Flags(bool hasWebTokens, SecretFile secret) => hasWebTokens
        ? ["--bcrypt-cost=4", "--unsafe-no-fsync", $"--auth-token=jwt,sign-method=HS256,priv-key={secret.Path},ttl=10m"]
        : ["--bcrypt-cost=4", "--unsafe-no-fsync"];

    private sealed class SecretFile : IDisposable
    {
        public SecretFile() => File.WriteAllText(Path, "a secret of some length");

        public string Path { get; } = System.IO.Path.GetTempFileName();

        public void Dispose() => File.Delete(Path);
    }
}
