using System.Text;
using Grpc.Core;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>
/// Sends the same random requests to Quorate and to Go etcd. All responses, errors and KV hashes must be equal.
/// QUORATE_FIRST_SEED sets the first seed, QUORATE_SEEDS the number of seeds, and QUORATE_STEPS the requests per seed.
/// QUORATE_TRACE names a file that receives all requests and responses.
/// </summary>
[Interop]
public sealed class DifferentialTests(ITestOutputHelper output)
{
    [Theory]
    [GoReleases(From = "3.5", EveryPatch = true)]
    public async Task Random_requests_get_the_same_responses_as_from_Go_etcd(string release)
    {
        int first = Number("QUORATE_FIRST_SEED", 1);
        int steps = Number("QUORATE_STEPS", 2000);
        for (int seed = first; seed < first + Number("QUORATE_SEEDS", 1); seed++)
        {
            await CompareAsync(release, seed, steps, isCrowded: false);
            await CompareAsync(release, seed, steps / 3, isCrowded: true);
        }
    }

    private static int Number(string variable, int otherwise) =>
        int.TryParse(Environment.GetEnvironmentVariable(variable), out int number) ? number : otherwise;

    private async Task CompareAsync(string release, int seed, int steps, bool isCrowded)
    {
        var go = GoEtcd.Of(release);
        const string Flag = "--unsafe-no-fsync";
        await using TestCluster ours = await TestCluster.StartAsync([Programs.Etcd], Flag, "--bcrypt-cost=4");

        // Commit after every write. Go etcd lets a deleted user log in until its next commit, normally 100 ms later.
        await using TestCluster theirs =
            await TestCluster.StartAsync([go.Etcd], Flag, "--bcrypt-cost=4", "--backend-batch-limit=1");
        using Side our = new(ours.Members[0]), their = new(theirs.Members[0]) { NeedsSortOrder = true };
        var random = new RandomSteps(seed, go);
        output.WriteLine($"etcd {go.Version}, seed {seed}, {steps} steps");
        var differences = new StringBuilder();
        int step = 0, found = 0;
        using TextWriter trace = Environment.GetEnvironmentVariable("QUORATE_TRACE") is { Length: > 0 } file
            ? File.CreateText(file)
            : TextWriter.Null;
        IEnumerable<Step> all = isCrowded ? new CrowdedSteps(new Random(seed), random.State, go).Make() : random.Make();
        foreach (Step next in all.Take(steps))
        {
            // Every fourth request goes through the JSON gateway.
            our.UsesGateway = their.UsesGateway = step++ % 4 == 0;
            Task<string> ourAnswer = next.RunAsync(our), theirAnswer = next.RunAsync(their);
            await trace.WriteLineAsync($"{step} {next.Request} => {await theirAnswer}");
            if (!KnownDifferences.AreEqual(next, await ourAnswer, await theirAnswer)
                && !(next.Request.StartsWith("hash", StringComparison.Ordinal) && await BecomesEqualAsync(next, our, their)))
            {
                differences.Append($"\nstep {step}: {next.Request}\n  Quorate: {await ourAnswer}")
                    .Append($"\n  etcd:    {await theirAnswer}");
                if (++found == Number("QUORATE_DIFFERENCES", 5))
                {
                    break;
                }
            }

            try
            {
                random.State.Revision = Math.Max(random.State.Revision, await RevisionAsync(their));
            }
            catch (RpcException error)
            {
                Assert.Fail($"seed {seed}, step {step}, {next.Request}: etcd does not respond: {error.Status}\n"
                    + their.Member.Program!.Ending);
            }
        }

        Assert.True(found == 0, $"seed {seed}:{differences}");
    }

    /// <summary>
    /// Repeats a HashKV request until both servers return the same hash. Each server deletes compacted rows in the background,
    /// and that changes its hash at the compacted revision (spec 03 §4.5).
    /// </summary>
    private static async Task<bool> BecomesEqualAsync(Step hash, Side our, Side their)
    {
        const int Attempts = 50;
        for (int attempt = 0; attempt < Attempts; attempt++)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(50));
            if (KnownDifferences.AreEqual(hash, await hash.RunAsync(our), await hash.RunAsync(their)))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Reads the store's revision with an empty transaction, which needs no permission.</summary>
    private static async Task<long> RevisionAsync(Side side) =>
        (await side.Calls.Kv.TxnAsync(new TxnRequest(), side.As(null))).Header.Revision;
}
