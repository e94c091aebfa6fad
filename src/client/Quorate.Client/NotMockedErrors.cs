namespace Quorate.Client;

/// <summary>Supports the instances that tests create with the protected constructors.</summary>
internal static class NotMockedErrors
{
    public static NotSupportedException NotOverridden(object mock) =>
        new($"{mock.GetType().Name} was created for mocking and has no cluster: override or set up the member that was called");
}
