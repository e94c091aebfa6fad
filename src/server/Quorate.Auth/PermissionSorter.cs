using System.Numerics;
using Quorate.Protocol.Authentication;

namespace Quorate.Auth;

/// <summary>
/// Adds a permission to those of a role, in etcd's order. A grant can replace only the first permission of a key, so the order of
/// permissions with the same key decides later rights. etcd's order is that of pattern-defeating quicksort (Orson Peters, 2021),
/// which is not stable. Spec 03 §6.2 has the parameters. Steps that a sorted list with one more element does not need are
/// left out.
/// </summary>
internal sealed class PermissionSorter
{
    /// <summary>
    /// A part of the list with at most this many permissions is sorted by insertion instead of being partitioned.
    /// </summary>
    private const int MaxShort = 12;

    /// <summary>
    /// A list with at least this many permissions is sorted entirely by insertion. etcd's quicksort does the same with a long
    /// list that is nearly sorted, and here only the added permission is out of place.
    /// </summary>
    private const int MinLong = 50;

    private readonly IList<Permission> _list;
    private bool _isShuffled;

    private PermissionSorter(IList<Permission> list) => _list = list;

    /// <param name="sorted">Permissions in the order of their keys.</param>
    /// <returns>
    /// False if an etcd that was built with a Go version before 1.24 may sort the permissions into a different order.
    /// </returns>
    public static bool Add(IList<Permission> sorted, Permission added)
    {
        sorted.Add(added);
        var order = new PermissionSorter(sorted);
        if (sorted.Count >= MinLong)
        {
            order.SortByInsertion(0, sorted.Count);
        }
        else
        {
            order.Sort(0, sorted.Count);
        }

        return !order._isShuffled;
    }

    private void Sort(int start, int end)
    {
        bool wasBalanced = true, wasInPlace = true;
        while (end - start is > MaxShort and int length)
        {
            if (!wasBalanced)
            {
                Shuffle(start, length);
            }
            else if (wasInPlace && IsSorted(start, end))
            {
                return;
            }

            int pivot = MedianOfQuartiles(start, length);
            bool isSmallest = start > 0 && !IsLess(start - 1, pivot);
            Swap(start, pivot);
            (int middle, bool isInPlace) = Partition(start, end, equalGoLeft: isSmallest);
            if (isSmallest)
            {
                // The pivot equals the element before this part, so no key in the part is smaller. All keys on the left therefore
                // equal the pivot, and only the right side remains to be sorted.
                start = middle + 1;
                continue;
            }

            Swap(start, middle);
            (wasBalanced, wasInPlace) = (Math.Min(middle - start, end - middle) >= length / 8, isInPlace);
            if (middle - start < end - middle)
            {
                Sort(start, middle);
                start = middle + 1;
            }
            else
            {
                Sort(middle + 1, end);
                end = middle;
            }
        }

        SortByInsertion(start, end);
    }

    /// <summary>
    /// Partitions the elements from the index <c>pivot</c> up to the exclusive <c>end</c> around the first of them, by Hoare's
    /// method. Returns the last index of the left part, and whether no element had to move.
    /// </summary>
    private (int Middle, bool IsInPlace) Partition(int pivot, int end, bool equalGoLeft)
    {
        bool isInPlace = true;
        int low = pivot + 1, high = end - 1;
        while (low <= high)
        {
            if (GoesLeft(low))
            {
                low++;
            }
            else if (!GoesLeft(high))
            {
                high--;
            }
            else
            {
                Swap(low++, high--);
                isInPlace = false;
            }
        }

        return (high, isInPlace);

        bool GoesLeft(int index) => equalGoLeft ? !IsLess(pivot, index) : IsLess(index, pivot);
    }

    /// <summary>
    /// Returns the index of the pivot: of the three elements at the quartiles of a part, the one with the median key. Of equal
    /// keys, the one at the lower index counts as the smaller.
    /// </summary>
    private int MedianOfQuartiles(int start, int length)
    {
        int first = start + (length / 4), second = first + (length / 4), third = second + (length / 4);
        (int smaller, int larger) = IsLess(second, first) ? (second, first) : (first, second);
        if (!IsLess(third, larger))
        {
            return larger;
        }

        return IsLess(third, smaller) ? smaller : third;
    }

    /// <summary>
    /// Swaps the three elements in the middle of a part with elements of that part which Marsaglia's xorshift generator picks.
    /// etcd's quicksort does this after an unbalanced partition.
    /// </summary>
    private void Shuffle(int start, int length)
    {
        _isShuffled = true;
        ulong random = (ulong)length, mask = (2UL << BitOperations.Log2((uint)length)) - 1;
        for (int offset = -1; offset <= 1; offset++)
        {
            random ^= random << 13;
            random ^= random >> 7;
            random ^= random << 17;
            Swap(start + (length / 4 * 2) + offset, start + ((int)(random & mask) % length));
        }
    }

    private void SortByInsertion(int start, int end)
    {
        for (int next = start + 1; next < end; next++)
        {
            for (int index = next; index > start && IsLess(index, index - 1); index--)
            {
                Swap(index, index - 1);
            }
        }
    }

    private bool IsSorted(int start, int end)
    {
        int index = start + 1;
        while (index < end && !IsLess(index, index - 1))
        {
            index++;
        }

        return index == end;
    }

    private bool IsLess(int one, int other) => _list[one].Key.Span.SequenceCompareTo(_list[other].Key.Span) < 0;

    private void Swap(int one, int other) => (_list[one], _list[other]) = (_list[other], _list[one]);
}
