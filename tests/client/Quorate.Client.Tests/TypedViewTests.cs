using System.Globalization;

namespace Quorate.Client.Tests;

/// <summary>Tests how the views of a typed cache follow the raw ones.</summary>
public sealed class TypedViewTests
{
    private int _decoded;

    [Fact]
    public void A_change_among_many_entries_is_decoded_once_and_allocates_about_as_much_as_among_ten()
    {
        long few = Measure(10), many = Measure(100_000);

        // The trees are deeper, but nothing is copied or visited as a whole.
        Assert.InRange(many, 0, 4 * few);

        long Measure(int count)
        {
            const int Changes = 100;
            CacheView raw = EtcdModelFactory.CacheView(Enumerable.Range(0, count).Select(key => Pair($"{key}", "0", 1)));
            CacheView<int> view = Follow(CacheView<int>.Of("p/", 0, []), raw);
            _decoded = 0;
            long before = GC.GetAllocatedBytesForCurrentThread();
            for (int revision = 2; revision < 2 + Changes; revision++)
            {
                raw = raw.With(new WatchBatch(revision, [new WatchEvent(false, Pair("7", $"{revision}", revision), null)]));
                CacheView<int> next = Follow(view, raw);
                Assert.Equal(("7", revision), (next.KeysChangedSince(view).Single(), next["7"]));
                view = next;
            }

            Assert.Equal(Changes, _decoded);
            return GC.GetAllocatedBytesForCurrentThread() - before;
        }
    }

    [Fact]
    public void A_new_read_decodes_only_what_differs_even_if_a_restore_has_reused_the_revision()
    {
        CacheView<int> view = Follow(CacheView<int>.Of("p/", 0, []),
            EtcdModelFactory.CacheView([Pair("a", "1", 1), Pair("b", "2", 2), Pair("c", "3", 3), Pair("d", "x", 4)]));
        Assert.Equal(["d"], view.Errors.Keys);
        _decoded = 0;

        view = Follow(view, EtcdModelFactory.CacheView([Pair("a", "1", 1), Pair("b", "5", 2)]));

        Assert.Equal([new("a", 1), new("b", 5)], view.ToArray());
        Assert.Equal((1, 0), (_decoded, view.Errors.Count));
    }

    [Theory]
    [InlineData(1, true)]
    [InlineData(3, false)]
    public void A_bad_value_leaves_the_last_valid_one_unless_the_key_was_deleted_in_between(long created, bool isKept)
    {
        CacheView<int> view = Follow(CacheView<int>.Of("p/", 0, []), EtcdModelFactory.CacheView([Pair("a", "1", 1)]));

        view = Follow(view, EtcdModelFactory.CacheView([Pair("a", "x", 3) with { CreateRevision = created }]));

        Assert.Equal((isKept, "a"), (view.ContainsKey("a"), view.Errors.Keys.Single()));
    }

    private static EtcdPair Pair(string key, string value, long revision) =>
        EtcdModelFactory.EtcdPair($"p/{key}", value, modRevision: revision);

    private CacheView<int> Follow(CacheView<int> view, CacheView raw) => view.With(raw, pair =>
    {
        _decoded++;
        return int.Parse(pair.Value.Span, CultureInfo.InvariantCulture);
    }, (_, _) => { });
}
