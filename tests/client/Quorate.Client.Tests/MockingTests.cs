using Moq;
using Quorate.DistributedLock;

namespace Quorate.Client.Tests;

/// <summary>Tests that applications can replace the client and everything that it returns.</summary>
public sealed class MockingTests
{
    private static IEnumerable<Type> Classes => new[] { typeof(EtcdClient), typeof(EtcdDistributedLock) }
        .SelectMany(type => type.Assembly.ExportedTypes).Where(type => type is { IsClass: true, IsAbstract: false });

    [Fact]
    public void Each_public_class_can_be_mocked_or_constructed_or_has_a_factory_method() => Assert.All(
        Classes.Where(type => type.IsSealed && type.GetConstructors().Length == 0),
        type => Assert.Contains(type.GetMethods().Concat(typeof(EtcdModelFactory).GetMethods()),
            method => method.IsStatic && method.ReturnType.HasSameMetadataDefinitionAs(type)));

    [Fact]
    public void All_members_of_the_client_and_its_handles_are_virtual() => Assert.All(
        Classes.Where(type => !type.IsSealed).Append(typeof(EtcdClient)).SelectMany(type => type.GetMethods())
            .Where(method => method.DeclaringType != typeof(object)),
        method => Assert.True(method is { IsVirtual: true, IsFinal: false }));

    [Fact]
    public async Task A_fake_that_overrides_nothing_can_be_disposed()
    {
        foreach (Type type in Classes.Where(type => !type.IsSealed))
        {
            var mock = (Mock)Activator.CreateInstance(typeof(Mock<>).MakeGenericType(type))!;
            mock.CallBase = true;
            await ((mock.Object as IAsyncDisposable)?.DisposeAsync() ?? default);
            (mock.Object as IDisposable)?.Dispose();
        }
    }

    [Fact]
    public void A_fake_has_no_connection_but_a_client_without_arguments_has_the_real_constructor()
    {
        Assert.Contains("override", Assert.Throws<NotSupportedException>(() => Fake<EtcdClient>().Options).Message);
        Assert.Throws<NotSupportedException>(() => Fake<EtcdLock>().Revision);
        Assert.Throws<NotSupportedException>(() => Fake<EtcdSession>().LeaseId);
        Assert.Throws<NotSupportedException>(() => Fake<EtcdCache>().Current);
        Assert.Throws<ArgumentException>(() => new EtcdClient());
    }

    [Fact]
    public void The_model_factory_sorts_the_pairs_of_a_view()
    {
        CacheView view = EtcdModelFactory.CacheView([EtcdModelFactory.EtcdPair("b", "2"), EtcdModelFactory.EtcdPair("a", "1")]);
        Assert.Equal(["1", "2"], view.Pairs.Select(pair => pair.ValueText));
        Assert.Equal("2", view.Get("b")!.ValueText);
    }

    [Fact]
    public void Transactions_compare_by_content_and_print_without_values()
    {
        static EtcdTransaction Swap(string from, string to, string other) => new EtcdTransaction()
            .If(Condition.Value("k", Comparison.Equal, from), Condition.Exists("k"))
            .Then(Operation.Put("k", to)).Else(Operation.Get(other), Operation.Delete(KeyRange.Prefix("a")));

        Assert.Single(new HashSet<EtcdTransaction> { Swap("1", "2", "o"), Swap("1", "2", "o") });
        Assert.DoesNotContain(Swap("1", "2", "o"), new[] { Swap("x", "2", "o"), Swap("1", "x", "o"), Swap("1", "2", "x") });
        Assert.Equal("if (Value(k) Equal ..., Create(k) Greater 0) then (put k) else (get o, delete [a, b))",
            Swap("1", "2", "o").ToString());
    }

    private static T Fake<T>()
        where T : class => new Mock<T> { CallBase = true }.Object;
}
