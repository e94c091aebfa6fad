namespace Quorate.Etcdctl.Access;

/// <summary>What a permission allows. In lower case, the names are those that users type.</summary>
[Flags]
internal enum Rights
{
    None = 0,
    Read = 1,
    Write = 2,
    ReadWrite = Read | Write,
}
