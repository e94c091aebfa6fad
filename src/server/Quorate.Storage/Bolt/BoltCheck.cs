using System.Collections;

namespace Quorate.Storage.Bolt;

/// <summary>
/// Checks one state of the database: every page is well formed and used only once, and keys are in ascending order
/// (spec 05 §4.11).
/// </summary>
internal static class BoltCheck
{
    private const int MaxFaults = 100;

    /// <summary>Returns a line for each fault that was found, at most 100; none if the database is sound.</summary>
    public static IReadOnlyList<string> Run(BoltReadTransaction transaction)
    {
        var faults = new List<string>();
        try
        {
            var seen = new BitArray((int)transaction.HighWater);
            transaction.VisitPages((id, pages) =>
            {
                for (ulong page = id; page < id + pages; page++)
                {
                    if (seen[(int)page])
                    {
                        // Stop at a page that is reached twice. It may be part of a cycle, which CheckTree would follow without
                        // end.
                        throw transaction.Database.Damaged(page, $"page {page}: multiple references");
                    }

                    seen[(int)page] = true;
                }
            });
            CheckTree(transaction, transaction.Root, faults);
            foreach (byte[] name in transaction.BucketNames())
            {
                if (transaction.Bucket(name) is { } bucket)
                {
                    CheckTree(transaction, bucket.Root, faults);
                }
            }
        }
        catch (BoltException error)
        {
            Add(faults, error.Message);
        }

        return faults;
    }

    private static void CheckTree(BoltReadTransaction transaction, Page root, List<string> faults)
    {
        int leafDepth = -1;
        var stack = new List<ulong>();
        Check(root, [], null);

        string Stack() => $"[{string.Join(' ', stack)}]";

        void Check(Page page, ReadOnlySpan<byte> least, byte[]? below)
        {
            stack.Add(page.Id);
            CheckShape(page);
            string kind = page.IsLeaf ? "leaf" : "branch";
            for (int index = 0; index < page.Count; index++)
            {
                ReadOnlySpan<byte> key = page.Key(index);
                string Name(ReadOnlySpan<byte> of) =>
                    $"key[{index}]=(hex){Convert.ToHexStringLower(of)} on {kind} page({page.Id})";
                if (index == 0 && key.SequenceCompareTo(least) < 0)
                {
                    Add(faults, $"the first {Name(key)} needs to be >= the key in the ancestor "
                        + $"({Convert.ToHexStringLower(least)}). Stack: {Stack()}");
                }

                if (index > 0 && key.SequenceCompareTo(page.Key(index - 1)) is var order and <= 0)
                {
                    Add(faults, $"{Name(key)} needs to be > (found {(order == 0 ? '=' : '<')}) than previous element "
                        + $"(hex){Convert.ToHexStringLower(page.Key(index - 1))}. Stack: {Stack()}");
                }

                if (below is not null && key.SequenceCompareTo(below) >= 0)
                {
                    Add(faults, $"{Name(key)} needs to be < than key of the next element in ancestor "
                        + $"(hex){Convert.ToHexStringLower(below)}. Pages stack: {Stack()}");
                }

                if (!page.IsLeaf)
                {
                    Page child = transaction.PageAt(page.Child(index));
                    Check(child, key, index + 1 < page.Count ? page.Key(index + 1).ToArray() : below);
                }
            }

            stack.RemoveAt(stack.Count - 1);
        }

        void CheckShape(Page page)
        {
            if (!page.IsLeaf)
            {
                if (page.Count < 2)
                {
                    Add(faults, $"page {page.Id}: a branch with {page.Count} elements (stack: {Stack()})");
                }

                return;
            }

            if (page.Count == 0 && stack.Count > 1)
            {
                Add(faults, $"page {page.Id}: an empty leaf (stack: {Stack()})");
            }

            leafDepth = leafDepth < 0 ? stack.Count : leafDepth;
            if (leafDepth != stack.Count)
            {
                Add(faults, $"page {page.Id}: a leaf at depth {stack.Count}, others are at {leafDepth} (stack: {Stack()})");
            }
        }
    }

    private static void Add(List<string> faults, string fault)
    {
        if (faults.Count < MaxFaults)
        {
            faults.Add(fault);
        }
    }
}
