namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>Checks what a test needs besides the .NET SDK.</summary>
public static class Needs
{
    public const string Key = "Category";
    public const string Interop = "Interop";

    /// <summary>Fails if the need is not met, or if the test lacks <see cref="InteropAttribute"/>.</summary>
    public static void Require(bool isMet, string missing)
    {
        Assert.True(TestContext.Current.TestCase?.Traits.ContainsKey(Key), "a test that needs other programs must be [Interop]");
        Assert.True(isMet, $"{missing}; .ci/interop provides what these tests need");
    }
}
