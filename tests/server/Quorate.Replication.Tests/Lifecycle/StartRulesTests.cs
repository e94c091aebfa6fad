using System.Reflection;
using Quorate.Replication.Lifecycle;

namespace Quorate.Replication.Tests.Lifecycle;

public sealed class StartRulesTests
{
    private const string Forcing = "HasLog HasForceFlag";

    private static readonly PropertyInfo[] s_facts = [.. typeof(StartFacts).GetProperties().Where(fact => fact.CanWrite)];

    [Theory]
    [InlineData("", StartKind.Found)]
    [InlineData("HasForceFlag", StartKind.Found)]
    [InlineData("IsFenced", StartKind.Found)]
    [InlineData("JoinsExisting HasForceFlag", StartKind.JoinExisting)]
    [InlineData("IsEnrolled HasForceFlag", StartKind.Enrol)]
    [InlineData("HasLog", StartKind.Restart)]
    [InlineData("HasLog JoinsExisting", StartKind.Restart)]
    [InlineData("HasLog IsFlagSpent IsRemoved", StartKind.Restart)]
    [InlineData("HasLog CanFinishFirstStart", StartKind.Found)]
    [InlineData("HasLog CanFinishFirstStart JoinsExisting", StartKind.JoinExisting)]
    [InlineData("HasLog IsFenced IsOfNewerVersion", StartKind.RefuseFenced)]
    [InlineData("HasLog IsOfNewerVersion HasUnconfirmedMembers", StartKind.RefuseNewerVersion)]
    [InlineData("HasLog WouldLoseV2Keys", StartKind.RefuseV2Keys)]
    [InlineData("HasLog HasUnconfirmedMembers", StartKind.RefuseUnconfirmedMembers)]
    [InlineData("HasLog HasLostLogEnd", StartKind.RefuseLostLogEnd)]
    [InlineData("HasLog ListsFormerMembers", StartKind.RefuseFormerMembers)]
    [InlineData("HasLog ListsFormerMembers HasRunQuorate", StartKind.Restart)]
    [InlineData(Forcing, StartKind.Force)]
    [InlineData($"{Forcing} IsPeerRunning", StartKind.Force)]
    [InlineData($"{Forcing} IsFenced HasUnconfirmedMembers ListsFormerMembers CanFinishFirstStart", StartKind.Force)]
    [InlineData($"{Forcing} IsRetry", StartKind.Restart)]
    [InlineData($"{Forcing} IsRepaired IsFlagSpent", StartKind.Restart)]
    [InlineData($"{Forcing} IsRepaired IsFenced", StartKind.RefuseFenced)]
    [InlineData($"{Forcing} IsOfNewerVersion", StartKind.RefuseNewerVersion)]
    [InlineData($"{Forcing} WouldLoseV2Keys", StartKind.RefuseV2Keys)]
    [InlineData($"{Forcing} HasLostLogEnd", StartKind.RefuseLostLogEnd)]
    [InlineData($"{Forcing} IsRemoved", StartKind.RefuseForcingRemoved)]
    [InlineData($"{Forcing} IsFlagSpent", StartKind.RefuseSpentFlag)]
    [InlineData($"{Forcing} IsFlagSpent IsRemoved", StartKind.RefuseSpentFlag)]
    [InlineData($"{Forcing} IsFlagSpent IsAlone", StartKind.Force)]
    [InlineData($"{Forcing} IsFlagSpent IsInEveryQuorum", StartKind.Force)]
    [InlineData($"{Forcing} IsFlagSpent IsInEveryQuorum IsPeerRunning", StartKind.RefuseSpentFlag)]
    [InlineData($"{Forcing} IsFlagSpent IsInEveryQuorum IsFenced", StartKind.RefuseSpentFlag)]
    internal void The_facts_decide_the_kind_of_start(string facts, StartKind expected) => Assert.Equal(expected,
        StartRules.Decide(With(facts.Split(' ', StringSplitOptions.RemoveEmptyEntries)
            .Select(name => s_facts.Single(fact => fact.Name == name)))));

    [Fact]
    public void No_combination_of_facts_forces_without_an_order_or_starts_as_if_the_flag_had_been_obeyed()
    {
        for (int bits = 0; bits < 1 << s_facts.Length; bits++)
        {
            StartFacts facts = With(s_facts.Where((_, index) => ((bits >> index) & 1) == 1));
            StartKind kind = StartRules.Decide(facts);
            if (kind == StartKind.Force)
            {
                Assert.True(facts is { HasLog: true, HasForceFlag: true, IsRetry: false, IsRepaired: false, IsRemoved: false });
                Assert.True(facts is { IsFlagSpent: false } or { IsAlone: true }
                    or { IsInEveryQuorum: true, IsPeerRunning: false });
            }
            else if (facts.HasLog && kind is StartKind.Restart or StartKind.Found or StartKind.JoinExisting)
            {
                Assert.True(facts is { IsFenced: false, HasUnconfirmedMembers: false, ObeysForceFlag: false });
            }
        }
    }

    private static StartFacts With(IEnumerable<PropertyInfo> set)
    {
        object facts = default(StartFacts);
        foreach (PropertyInfo fact in set)
        {
            fact.SetValue(facts, true);
        }

        return (StartFacts)facts;
    }
}
