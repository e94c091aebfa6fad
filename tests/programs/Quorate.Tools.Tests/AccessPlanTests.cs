using Quorate.Client;
using Quorate.Etcdctl.Access;
using Quorate.Testing;

namespace Quorate.Tools.Tests;

/// <summary>Checks the order of an import's steps, and carries out random imports on a member.</summary>
public sealed class AccessPlanTests
{
    [Theory]
    [InlineData(0, "a=rw:x; u>a", "a=r:x; u>a")]
    [InlineData(0, "a=rw:x; u>a", "b=rw:x; u>b")]
    [InlineData(0, "a=rw:x; u>a; v>a", "a=rw:y; b=rw:x; u>b; v>a")]
    [InlineData(0, "a=rw:x; b=rw:y; u>a; v>b", "a=rw:x; b=rw:y; u>b; v>a")]
    [InlineData(0, "a=rw:x; b=rw:y; u>a", "a=rw:y; b=rw:x; u>b")]
    [InlineData(2, "a=rw:x; b=rw:y; u>a; v>b", "a=rw:y; b=rw:x; u>b; v>a")]
    [InlineData(1, "a=r:x,rw:x*; u>a; v>a", "a=r:x,r:x*; u>a; v>a")]
    [InlineData(0, "a=rw:x,r:x*; u>a", "a=r:x,r:x*; u>a")]
    public void A_bridge_is_used_only_where_no_order_is_safe(int bridges, string before, string after) =>
        Assert.Equal(bridges, new AccessPlan(StateOf(before), StateOf(after)).Bridges);

    /// <summary>Had it counted, the bridges of this exchange of roles would have granted all keys.</summary>
    [Fact]
    public void A_stored_permission_with_an_empty_key_is_not_carried_by_a_bridge()
    {
        AccessState now = StateOf("a=rw:x; b=rw:y; u>a; v>b"), target = StateOf("a=rw:y; b=rw:x; u>b; v>a");
        foreach (Dictionary<KeyRange, Rights> role in now.Roles.Values.Concat(target.Roles.Values))
        {
            role[KeyRange.Between("", "\0")] = Rights.ReadWrite;
        }

        Assert.Equal(["x", "y"], new AccessPlan(now, target).Steps.OfType<AccessChange.Permission>()
            .Select(step => $"{step.Range.First}").Distinct().Order());
    }

    [Fact]
    public void A_long_chain_of_changes_that_wait_for_each_other_is_bridged()
    {
        static AccessState Chain(int shift) => StateOf(string.Join("; ", Enumerable.Range(0, 1001).Select(number =>
            $"r{number}=rw:k{number - shift}" + (number < 1000 ? $"; u{number}>r{number + shift}" : ""))));
        Assert.InRange(new AccessPlan(Chain(0), Chain(1)).Bridges, 900, 1000);
    }

    [Fact]
    public void Each_step_of_a_random_plan_keeps_all_users_between_both_states()
    {
        int bridges = 0;
        for (int seed = 0; seed < TestSize.Of(usual: 2000, full: 100_000); seed++)
        {
            var random = new Random(seed);
            AccessState now = AccessModel.RandomState(random), target = AccessModel.RandomState(random, now);
            HashSet<string> before = AccessModel.Allowed(now), after = AccessModel.Allowed(target);
            var plan = new AccessPlan(now, target);
            bridges += plan.Bridges;
            foreach (AccessChange step in plan.Steps)
            {
                AccessModel.Apply(step, now);
                AssertBetween(before, after, now, $"seed {seed}, after {step}");
            }

            Assert.Empty(new AccessPlan(now, target).Changes);
        }

        Assert.True(bridges > 50, $"only {bridges} bridges");
    }

    /// <summary>Each state is imported over the one before, so the roles also collect duplicates.</summary>
    [Fact]
    public async Task Random_imports_keep_their_promises_wherever_they_are_interrupted()
    {
        await using EtcdTestCluster cluster = await EtcdTestCluster.StartAsync(configure: options =>
            options.Flags["bcrypt-cost"] = "4");
        await using EtcdClient client = Patient.Client([.. cluster.Endpoints]);
        var random = new Random(1);
        int bridges = 0, interruptions = 0;
        for (int round = 0; round < TestSize.Of(usual: 30, full: 1000); round++)
        {
            (AccessState first, ulong id) = await AccessReader.ReadAsync(client);
            AccessFile file = AccessModel.Parse(AccessModel.TextOf(AccessModel.RandomState(random, first)));
            bool deletes = random.Next(2) == 0;
            AccessReview Review(AccessState state) => new(state, AccessTarget.Of(state, file, deletes, null), file, deletes, id);
            AccessState wanted = Merge(first, file.State, deletes), now = first;
            HashSet<string> before = AccessModel.Allowed(first), after = AccessModel.Allowed(wanted);
            bridges += Review(first).Plan.Bridges;
            for (int run = 0; Review(now) is { Plan.Changes.Count: > 0 } review; run++)
            {
                Assert.True(run <= 3, "a complete run has left changes");
                IReadOnlyList<AccessChange> steps = review.Plan.Steps;
                int count = run < 3 ? random.Next(steps.Count + 1) : steps.Count;
                interruptions += count < steps.Count ? 1 : 0;
                foreach (AccessChange step in steps.Take(count))
                {
                    await step.SendAsync(client);
                    now = (await AccessReader.ReadAsync(client)).State;
                    AssertBetween(before, after, now, $"round {round}, after {step}");
                }
            }

            Assert.Equal(AccessModel.TextOf(wanted), AccessModel.TextOf(now));
            Assert.Equal(wanted.Roles.Keys, await client.ListRolesAsync(TestContext.Current.CancellationToken));
        }

        Assert.True(bridges > 0 && interruptions > 20, $"only {bridges} bridges and {interruptions} interruptions");
    }

    private static void AssertBetween(HashSet<string> before, HashSet<string> after, AccessState now, string when)
    {
        HashSet<string> allowed = AccessModel.Allowed(now);
        string[] wrong = [.. before.Intersect(after).Except(allowed), .. allowed.Except(before).Except(after)];
        Assert.True(wrong.Length == 0, $"{when}: {string.Join(", ", wrong)}");
    }

    private static AccessState Merge(AccessState old, AccessState file, bool deletes)
    {
        var merged = new AccessState { Limits = [] };
        foreach (AccessState state in deletes ? [file] : (AccessState[])[old, file])
        {
            state.Roles.ToList().ForEach(role => merged.Roles[role.Key] = role.Value);
            state.Users.ToList().ForEach(user => merged.Users[user.Key] = user.Value);
        }

        return merged;
    }

    /// <summary>Reads "ROLE=rw:KEY,r:PREFIX*" and "USER>ROLE".</summary>
    private static AccessState StateOf(string text)
    {
        var state = new AccessState();
        foreach (string entry in text.Split("; "))
        {
            if (entry.Split('>') is [var user, var role])
            {
                state.Users[user] = new([role], StringComparer.Ordinal);
                continue;
            }

            state.Roles[entry.Split('=')[0]] = entry.Split('=')[1].Split(',').Select(each => each.Split(':')).ToDictionary(
                each => each[1].EndsWith('*') ? KeyRange.Prefix(each[1][..^1]) : KeyRange.Single(each[1]),
                each => each[0] == "rw" ? Rights.ReadWrite : Rights.Read);
        }

        return state;
    }
}
