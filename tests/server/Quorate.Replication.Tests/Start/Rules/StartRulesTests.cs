using System.Reflection;
using Quorate.Replication.Start.Rules;

namespace Quorate.Replication.Tests.Start.Rules;

public sealed class StartRulesTests
{
    private const string Flag = nameof(ProcessFacts.HasForceFlag);
    private const string Fenced = nameof(OpeningFacts.IsFenced);

    private static readonly string[] s_facts = [Fenced,
        .. typeof(ProcessFacts).GetProperties().Concat(typeof(DataFacts).GetProperties()).Select(fact => fact.Name)];

    [Theory]
    [InlineData("", "restart")]
    [InlineData("IsFlagSpent IsRemoved", "restart")]
    [InlineData("IsFenced IsOfNewerVersion", "Fenced")]
    [InlineData("IsOfNewerVersion HasUnconfirmedMembers", "NewerVersion")]
    [InlineData("WouldLoseV2Keys", "V2Keys")]
    [InlineData("HasUnconfirmedMembers", "UnconfirmedMembers")]
    [InlineData("HasLostLogEnd", "LostLogEnd")]
    [InlineData("ListsFormerMembers", "FormerMembers")]
    [InlineData("ListsFormerMembers HasRunQuorate", "restart")]
    [InlineData(Flag, "force")]
    [InlineData($"{Flag} HasPeerGoneOn", "force")]
    [InlineData($"{Flag} IsFenced HasUnconfirmedMembers ListsFormerMembers", "force")]
    [InlineData($"{Flag} IsRetry", "restart")]
    [InlineData($"{Flag} IsRepaired IsFlagSpent", "restart")]
    [InlineData($"{Flag} IsRepaired IsFenced", "Fenced")]
    [InlineData($"{Flag} IsOfNewerVersion", "NewerVersion")]
    [InlineData($"{Flag} WouldLoseV2Keys", "V2Keys")]
    [InlineData($"{Flag} HasLostLogEnd", "LostLogEnd")]
    [InlineData($"{Flag} IsRemoved", "ForcingRemoved")]
    [InlineData($"{Flag} IsFlagSpent", "SpentFlag")]
    [InlineData($"{Flag} IsFlagSpent IsRemoved", "SpentFlag")]
    [InlineData($"{Flag} IsFlagSpent IsAlone", "force")]
    [InlineData($"{Flag} IsFlagSpent IsInEveryQuorum", "force if the peers are silent")]
    [InlineData($"{Flag} IsFlagSpent IsInEveryQuorum HasPeerGoneOn", "SpentFlag")]
    [InlineData($"{Flag} IsFlagSpent IsInEveryQuorum IsFenced", "SpentFlag")]
    public void The_facts_decide_whether_a_member_starts(string facts, string expected)
    {
        string[] set = facts.Split(' ', StringSplitOptions.RemoveEmptyEntries);

        Assert.Empty(set.Except(s_facts));
        Assert.Equal(expected, Decide(set));
    }

    [Fact]
    public void No_combination_of_facts_forces_without_an_order_or_starts_as_if_the_flag_had_been_obeyed()
    {
        for (int bits = 0; bits < 1 << s_facts.Length; bits++)
        {
            string[] set = [.. s_facts.Where((_, index) => ((bits >> index) & 1) == 1)];
            bool isOrdered = With<ProcessFacts>(set) is { HasForceFlag: true, IsRetry: false, IsRepaired: false };
            DataFacts data = With<DataFacts>(set);
            Assert.True(Decide(set) switch
            {
                "force" => isOrdered && data is { IsRemoved: false } and ({ IsFlagSpent: false } or { IsAlone: true }),
                "force if the peers are silent" => isOrdered && !set.Contains(Fenced)
                    && data is { IsRemoved: false, IsInEveryQuorum: true, HasPeerGoneOn: false },
                "restart" => !isOrdered && !set.Contains(Fenced) && !data.HasUnconfirmedMembers,
                _ => true,
            }, string.Join(' ', set));
        }
    }

    /// <summary>Asks the rules in the order of a start.</summary>
    private static string Decide(string[] set)
    {
        var opening = new OpeningFacts { Forces = StartRules.Forces(With<ProcessFacts>(set)), IsFenced = set.Contains(Fenced) };
        DataFacts data = With<DataFacts>(set);
        if ((StartRules.MayOpen(opening) ? StartRules.CheckData(opening, data) : StartRefusal.Fenced) is { } refusal)
        {
            return $"{refusal}";
        }

        if (StartRules.NeedsSilentPeers(opening, data))
        {
            return "force if the peers are silent";
        }

        return opening.Forces ? "force" : "restart";
    }

    private static T With<T>(string[] set)
    {
        T facts = Activator.CreateInstance<T>();
        foreach (PropertyInfo fact in typeof(T).GetProperties())
        {
            fact.SetValue(facts, set.Contains(fact.Name));
        }

        return facts;
    }
}
