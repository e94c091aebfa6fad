using Google.Protobuf;
using Quorate.Fairness;
using Quorate.Protocol.Authentication;

namespace Quorate.Auth;

/// <summary>
/// Estimates the memory of users and roles in bytes. Everything counts twice, because installing a snapshot loads a second copy
/// beside the first. A very large record also counts with the room for writing it: each change writes it whole, and revoking a
/// role or a permission must still work when memory is full.
/// </summary>
internal static class AuthMemoryEstimate
{
    /// <summary>The most bytes that are counted for each byte of a name or a permission.</summary>
    public const long MostPerByte = Copies * BytesPerLetter;

    private const int Copies = 2;
    private const int RecordSize = 400;
    private const int PermissionSize = 200;
    private const int GrantSize = 40;

    /// <summary>The bytes per character of a name, which is kept both in UTF-8 and as a UTF-16 string.</summary>
    private const long BytesPerLetter = 3;

    public static long Of(AuthView view) => view.Users.Values.Sum(Of) + view.Roles.Values.Sum(Of);

    public static long Of(User? user) => user is null ? 0 : Of(user, (BytesPerLetter * user.Name.Length)
        + user.Password.Length + user.Roles.Sum(role => GrantSize + (BytesPerLetter * role.Length)));

    public static long Of(Role? role) => role is null ? 0 : Of(role, (BytesPerLetter * role.Name.Length)
        + role.KeyPermission.Sum(each => (long)PermissionSize + each.Key.Length + each.RangeEnd.Length));

    private static long Of(IMessage record, long contents) =>
        (Copies * (RecordSize + contents)) + HeapPlan.RoomToWrite(record.CalculateSize());
}
