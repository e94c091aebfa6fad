namespace Quorate.Tests.Sizes;

/// <summary>Chooses repetition counts and data sizes. QUORATE_FULL_SIZE=1 selects the full ones, as in the weekly runs.</summary>
internal static class TestSize
{
    public static bool IsFull => Environment.GetEnvironmentVariable("QUORATE_FULL_SIZE") == "1";

    public static int Of(int usual, int full) => IsFull ? full : usual;
}
